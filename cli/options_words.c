/* options_words.c - lists of words, and the option names of earlier releases. */
#include "cli/options.h"

/* Scripts may abbreviate these names, so the list of a release never changes. The oldest list comes first. */
static const struct {
    const char *command, *names;
} released[] = {
    {"up", "dir nodes no-mount wait"},
    {"up", "dir nodes no-mount wait writeback http"},
    {"down", "dir"},
    {"down", "dir wait force"},
    {"status", "dir cluster json"},
    {"status", "dir cluster json check"},
    {"member", "dir cluster timeout learner json"},
    {"transfer", "dir cluster timeout learner json"},
    {"scrub", "cluster node rate timeout json"},
    {"recover", "from-survivor address yes"},
    {"cert", "ca name role out days serial cluster timeout"},
    {"backup", "cluster dir path timeout stall-timeout verify quiet"},
    {"restore", "cluster dir timeout quiet to"},
    {"mount", "log pidfile trace"},
    {"stats", "json once"},
    {"node", "id data listen cluster heartbeat election no-lease-reads checkpoint eager trail join segment trace "
             "new"},
    {"node", "id data listen cluster no-defrag scrub-interval scrub-rate heartbeat election no-lease-reads "
             "checkpoint eager trail join http segment trace new"},
    {"kv", "dir cluster timeout from to limit absent json exact null"},
    {"kv", "dir cluster timeout from to limit absent json exact null encoding"},
    {"mr", "input output app map combine reduce reducers workers local replace attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key"},
    {"mr lab", "app job reducers dir limit workdir"},
    {"locks", "cluster json timeout"},
    {"verify", "time timeout processes only atomic-reads json"},
    {"sim", "seed runs faults lab test trace figures list"},
    {"sim", "seed runs faults lab test trace figures list mounts"},
};

const char *options_released(const char *command, unsigned nth)
{
    for (size_t i = 0; i < sizeof released / sizeof *released; i++)
        if (strcmp(released[i].command, command) == 0 && nth-- == 0) return released[i].names;
    return NULL;
}

int options_word_position(const char *list, const char *word)
{
    for (int position = 0; *list; position++) {
        size_t length = strcspn(list, " ");
        if (length == strlen(word) && memcmp(list, word, length) == 0) return position;
        list += length + (list[length] == ' ');
    }
    return -1;
}

const char *options_word_choices(const char *list, char *out, size_t size)
{
    out[0] = '\0';
    while (*list) {
        size_t length = strcspn(list, " "), used = strlen(out);
        const char *separator = !used ? "" : list[length] ? ", " : " or ";
        snprintf(out + used, size - used, "%s%.*s", separator, (int)length, list);
        list += length + (list[length] == ' ');
    }
    return out;
}
