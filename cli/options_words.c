/* options_words.c - lists of words, and the option names of earlier releases. */
#include "cli/help_text.h"
#include "cli/options.h"
#include "util/text.h"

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
    /* 0.3.0 */
    {"init", "address mount writeback dir"},
    {"join", "address mount writeback dir"},
    {"token", "role volume ttl cluster dir"},
    {"leave", "dir force"},
    {"node", "id data listen cluster no-defrag scrub-interval scrub-rate heartbeat election no-lease-reads "
             "checkpoint eager trail join http segment trace new ca validate"},
    {"cert", "ca name role out days serial cluster timeout volume if-due"},
    {"mount", "log pidfile trace upgrade"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful "
           "columns csv-escape record-lines task-records output-header hosts launcher slots wait"},
    {"volume", "size files json cluster timeout"},
    {"volume-plugin", "socket timeout"},
    {"snapshot", "cluster json hourly daily weekly every keep off path timeout"},
    {"undelete", "cluster list from to timeout"},
    {"backup", "cluster dir path timeout stall-timeout verify quiet snapshot since"},
    /* 0.4.0 */
    {"init", "address mount writeback dir data store remove-store http mount-options"},
    {"join", "address mount writeback dir witness data store remove-store http mount-options"},
    {"token", "role volume ttl cluster dir replace json timeout"},
    {"node", "id data listen cluster no-defrag scrub-interval scrub-rate heartbeat election no-lease-reads "
             "checkpoint eager trail join http segment trace new ca validate store witness advertise"},
    {"cert", "ca name role out days serial cluster timeout volume if-due machine machines dir"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful "
           "columns csv-escape record-lines task-records output-header hosts launcher slots wait ports"},
    {"volume", "size files json cluster timeout no-snapshots dir"},
    {"volume-plugin", "socket timeout state"},
    {"status", "dir cluster json check timeout"},
    {"locks", "cluster json timeout dir"},
    {"snapshot", "cluster json hourly daily weekly every keep off path timeout dir"},
    {"undelete", "cluster list from to timeout dir replace dry-run"},
    {"copies", "min repair-after cluster dir timeout json"},
    {"scrub", "cluster node rate timeout json dir"},
    {"member", "dir cluster timeout learner json revoke force cancel"},
    {"address", "peer dir"},
    {"recover", "from-survivor address yes survivor rejoin copy-to"},
    /* 0.5.0 */
    {"init", "address mount writeback dir data store remove-store http mount-options no-mount"},
    {"join", "address mount writeback dir witness data store remove-store http mount-options no-mount"},
    {"leave", "dir force dry-run"},
    {"member", "dir cluster timeout learner json revoke force cancel dry-run wait"},
    {"copies", "min repair-after cluster dir timeout json dry-run"},
    {"disk", "cluster dir dry-run force json timeout"},
    {"notify", "cluster config dir state test timeout"},
    {"node", "id data listen cluster no-defrag scrub-interval scrub-rate heartbeat election no-lease-reads checkpoint "
             "eager trail join http segment trace new ca validate store witness advertise config get member-file"},
    {"scrub", "cluster node rate timeout json dir list-damaged"},
    {"backup", "cluster dir path timeout stall-timeout verify quiet snapshot since skip-damaged"},
    {"undelete", "cluster list from to timeout dir replace dry-run force"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful columns "
           "csv-escape record-lines task-records output-header hosts launcher slots wait ports pipefail"},
    /* 0.6.0 */
    {"init", "address mount writeback dir data store remove-store http mount-options no-mount standby via rate max-lag "
             "skip-damaged"},
    {"token", "role volume ttl cluster dir replace json timeout standby with-stores"},
    {"standby", "repair force via rate max-lag skip-damaged no-skip-damaged timeout cluster dir"},
    {"status", "dir cluster json check timeout clear"},
    {"top", "cluster dir json once timeout"},
    {"du", "cluster dir depth by json timeout"},
    {"snapshot", "cluster json hourly daily weekly every keep off path timeout dir dry-run when-full renames"},
    {"recover", "from-survivor address yes survivor rejoin copy-to newest"},
    {"provisioner", "kubeconfig interval once timeout"},
    {"lock", "wait"},
    {"kv", "dir cluster timeout from to limit absent json exact null encoding replace values"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful columns "
           "csv-escape record-lines task-records output-header hosts launcher slots wait ports pipefail "
           "backup-attempts"},
    /* 0.7.0 */
    {"init", "address mount writeback dir data store remove-store http mount-options no-mount standby via rate max-lag "
             "skip-damaged adopt"},
    {"standby", "repair force via rate max-lag skip-damaged no-skip-damaged timeout cluster dir node"},
    {"quota", "cluster default dir files group json retained size timeout"},
    {"volume", "size files json cluster timeout no-snapshots dir no-user-quotas retained user-quotas"},
    {"provisioner", "kubeconfig interval once timeout keep-deleted"},
    {"lock", "wait grace once-per"},
    {"kv", "dir cluster timeout from to limit absent json exact null encoding replace values grace"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful columns "
           "csv-escape record-lines task-records output-header hosts launcher slots wait ports pipefail "
           "backup-attempts delete exclude files-from grace include update"},
    /* 0.8.0 */
    {"du", "cluster dir depth by json timeout absolute"},
    {"volume", "size files json cluster timeout no-snapshots dir no-user-quotas retained user-quotas absolute"},
    {"kv", "dir cluster timeout from to limit absent json exact null encoding replace values grace listen node-name "
           "plaintext token-file"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful columns "
           "csv-escape record-lines task-records output-header hosts launcher slots wait ports pipefail "
           "backup-attempts delete exclude files-from grace include update decimal-mark join keep-formulas max-delete "
           "on with"},
    /* 0.9.0 */
    {"up", "dir nodes no-mount wait writeback http compression"},
    {"init", "address mount writeback dir data store remove-store http mount-options no-mount standby via rate max-lag "
             "skip-damaged adopt compression"},
    {"compression", "cluster dir json timeout"},
    {"service", "force"},
    {"backup", "cluster dir path timeout stall-timeout verify quiet snapshot since skip-damaged from-survivor newest "
               "store"},
    {"undelete", "cluster list from to timeout dir replace dry-run force no-verify"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful columns "
           "csv-escape record-lines task-records output-header hosts launcher slots wait ports pipefail "
           "backup-attempts delete exclude files-from grace include update decimal-mark join keep-formulas max-delete "
           "on with by compute limit missing where"},
    /* 0.10.0 */
    {"compression", "cluster dir json timeout dry-run"},
    {"mr", "input output app map combine reduce reducers workers local replace force attempts split-size memory "
           "task-timeout worker-timeout workdir listen json resume standby dry-run all only coordinator host "
           "input-format record-size no-recursive no-decompress pipe output-format key-fields partition "
           "field-separator sort-values skip-bad set encoding raw-input header compress sort-key file stateful columns "
           "csv-escape record-lines task-records output-header hosts launcher slots wait ports pipefail "
           "backup-attempts delete exclude files-from grace include update decimal-mark join keep-formulas max-delete "
           "on with by compute limit missing where fit-workers growing"},
    /* 0.11.0 */
    {"node", "id data listen cluster no-defrag scrub-interval scrub-rate heartbeat election no-lease-reads checkpoint "
             "eager trail join http segment trace new ca validate store witness advertise config get member-file "
             "ssd-cache"},
    {"parity", "after columns dry-run cluster dir timeout json"},
    /* 0.12.0 */
    {"init", "address mount writeback dir data store remove-store http mount-options no-mount standby via rate max-lag "
             "skip-damaged adopt compression zone"},
    {"join", "address mount writeback dir witness data store remove-store http mount-options no-mount zone"},
    {"member", "dir cluster timeout learner json revoke force cancel dry-run wait zone"},
    {"volume", "size files json cluster timeout no-snapshots dir no-user-quotas retained user-quotas absolute "
               "no-limits no-scheduled-snapshots scheduled-snapshots"},
    {"pod", "node namespace state members copies compression keep-deleted kubelet cache"},
};

const char *options_released(const char *command, unsigned nth)
{
    for (size_t i = 0; i < sizeof released / sizeof *released; i++)
        if (strcmp(released[i].command, command) == 0 && nth-- == 0) return released[i].names;
    return NULL;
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

const char *options_word_suggestion(const char *list, const char *prefix, struct slice word, char *out, size_t size)
{
    struct slice nearest = help_nearest(list, word);
    out[0] = '\0';
    if (nearest.n) snprintf(out, size, "; did you mean '%s%.*s'?", prefix, (int)nearest.n, (const char *)nearest.p);
    return out;
}

bool option_applies(const struct option_row *row, const char *verb)
{
    return !row->verbs || (verb && text_word_position(row->verbs, verb) >= 0);
}
