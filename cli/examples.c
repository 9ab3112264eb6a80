/* examples.c - the example that --help shows for each command and subcommand. */
#include "base/format.h"
#include "cli/options.h"

/* Each row holds the words after "quorumfs". The first row of a command is also the example for the whole command. */
static const char *const examples[] = {
    "address 192.0.2.7",
    "backup --path /projects projects.tar.zst",
    "cert issue --ca ca --name alice --role read-write --out alice.pem",
    "cert init --ca ca",
    "cert list",
    "cert renew alice.pem",
    "cert revoke alice.pem",
    "cert show alice.pem",
    "compression rewrite /mnt/quorumfs/logs --dry-run",
    "compression on",
    "copies 3 --min 2",
    "disk list",
    "disk add /srv/disk2",
    "disk replace /srv/disk1 /srv/disk2",
    "disk remove /srv/disk1",
    "down --dir ~/qfs",
    "du /mnt/quorumfs --depth 2",
    "init --address host1",
    "join --mount /mnt/shared",
    "kv put config/mode active",
    "kv append log/today started",
    "kv cas config/mode active standby",
    "kv delete config/mode",
    "kv get config/mode",
    "kv list config/",
    "kv txn script.txt",
    "kv watch config/",
    "kv serve /services",
    "leave",
    "lock /mnt/quorumfs/nightly.lock -- ./nightly-job",
    "locks --json",
    "member list",
    "member add 4=host4:7100",
    "member promote 4",
    "member zone 3 attic",
    "member remove 3",
    "member replace 3 4=host4:7100",
    "member ok-to-stop host2 --wait 10m",
    "mount -o writeback host1:7100,host2:7100,host3:7100 /mnt/shared",
    "mr run --app wc --input books --output counts",
    "mr cancel counts",
    "mr coordinator --listen :7200 --app wc --input in --output out",
    "mr each --input raw --output web -- convert {} {out.}.png",
    "mr status counts",
    "mr task --only map:0 --app wc --input books",
    "mr worker counts --slots 4",
    "mr lab sequential --app wc a.txt b.txt",
    "mr lab clean a.txt b.txt",
    "mr lab master unix:master.sock --app wc a.txt b.txt",
    "mr lab worker unix:master.sock unix:worker.sock",
    "node --config /etc/quorumfs/node.conf",
    "notify --test",
    "quota list",
    "quota set ann --size 1T",
    "quota unset ann",
    "recover --from-survivor data --address host1:7100",
    "restore --to /restored projects.tar.zst",
    "scrub --rate 50M",
    "service move db",
    "service resume",
    "service suspend",
    "sim --seed 1 --runs 100",
    "snapshot create before-upgrade",
    "snapshot delete before-upgrade",
    "snapshot diff before-upgrade --path /projects",
    "snapshot list",
    "snapshot schedule --hourly 24 --daily 7",
    "standby sync",
    "standby verify --repair",
    "standby set --rate 2M",
    "standby demote",
    "standby promote",
    "standby follow TOKEN",
    "standby push TOKEN",
    "standby remove vault",
    "standby release",
    "standby run",
    "stats /mnt/quorumfs",
    "status --check",
    "token create --role read-only",
    "token list",
    "token revoke 5f0c2a9e41b7",
    "top /mnt/quorumfs",
    "transfer 2",
    "undelete /mnt/quorumfs/report.txt",
    "up --dir ~/qfs",
    "verify /mnt/a /mnt/b",
    "volume clone /db /db-test",
    "volume create /teams/web --size 100G",
    "volume delete /teams/web",
    "volume export",
    "volume import --no-limits",
    "volume list",
    "volume release /db",
    "volume rollback /db before-upgrade",
    "volume set /teams/web --size 200G",
    "volume-plugin /mnt/quorumfs/volumes",
    "parity on --after 30d",
    "parity on --volumes --dry-run",
    "parity off --dry-run",
    "pod agent --node n1 --state /srv/agent",
    "pod control --namespace quorumfs",
    "pod prepare --namespace quorumfs --node n1 --state /srv/member",
    "pod purge all",
    "pod ready",
    "pod setup --namespace quorumfs --members n1,n2,n3",
    "provisioner /mnt/quorumfs/kubernetes",
};

/* Returns the text after `words` and a space, or NULL if the text starts otherwise. */
static const char *after_words(const char *text, const char *words)
{
    size_t length = strlen(words);
    if (strncmp(text, words, length) != 0 || (text[length] && text[length] != ' ')) return NULL;
    return text + length + (text[length] == ' ');
}

const char *options_example(const char *command, const char *verb)
{
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        const char *rest = after_words(examples[i], command);
        if (rest && (!verb || after_words(rest, verb))) return examples[i];
    }
    return NULL;
}

const char *options_verb_suggestion(const char *command, const char *word, char *out, size_t size)
{
    struct buf verbs = {0};
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        const char *rest = after_words(examples[i], command);
        buf_printf(&verbs, "%.*s ", rest ? (int)strspn(rest, "abcdefghijklmnopqrstuvwxyz") : 0, rest ? rest : "");
    }
    options_word_suggestion((const char *)verbs.p, "", slice_str(word), out, size);
    buf_free(&verbs);
    return out;
}
