/* level.h - format levels. A level names everything that one release can read: command batches, images, data
 * directories and messages. A cluster uses the highest level that all of its members support, and it never returns to a
 * lower one. */
#ifndef QFS_BASE_LEVEL_H
#define QFS_BASE_LEVEL_H

/* The value is the version of the level's command batches. */
enum format_level {
    LEVEL_0_1 = 2,
    LEVEL_0_2 = 3,
    LEVEL_0_3 = 4,
    LEVEL_0_4 = 5,
    LEVEL_0_5 = 6,
    LEVEL_0_6 = 7,
    LEVEL_0_7 = 8,
    LEVEL_0_8 = 9,
    LEVEL_0_9 = 10,
    LEVEL_0_10 = 11,
    LEVEL_0_11 = 12,
    LEVEL_0_12 = 13,
    LEVEL_0_13 = 14,
    LEVEL_0_14 = 15,
    LEVEL_0_15 = 16,
    /* The oldest level at which a cluster serves, which is that of the previous release. Only the replay of old log
     * entries and the readers of stored data know the levels below it. */
    LEVEL_FLOOR = LEVEL_0_14,
    LEVEL_NEWEST = LEVEL_0_15
};

/* Returns the release that introduced the level. */
static inline const char *level_release(enum format_level level)
{
    static const char names[][sizeof "0.10.0"] = {"0.1.0",  "0.2.0",  "0.3.0",  "0.4.0",  "0.5.0",
                                                  "0.6.0",  "0.7.0",  "0.8.0",  "0.9.0",  "0.10.0",
                                                  "0.11.0", "0.12.0", "0.13.0", "0.14.0", "0.15.0"};
    return names[(level >= LEVEL_0_1 && level <= LEVEL_NEWEST ? level : LEVEL_NEWEST) - LEVEL_0_1];
}

static inline enum format_level level_min(enum format_level a, enum format_level b) { return a < b ? a : b; }
static inline enum format_level level_max(enum format_level a, enum format_level b) { return a > b ? a : b; }

#endif
