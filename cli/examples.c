/* examples.c - the example that --help shows for each command and subcommand. */
#include "base/format.h"
#include "cli/options.h"

/* Each row holds the words after "quorumfs". The first row of a command is also the example for the whole command.
 * scripts/update-manual copies the rows to the man pages, each with the comment above it. */
static const char *const examples[] = {
    /* Move this machine's node to a new address. */
    "address 192.0.2.7",
    /* Do the same when the addresses of the other members have changed too. */
    "address 192.0.2.8 --peer 192.0.2.7",
    /* Write one directory to a compressed archive. */
    "backup --path /projects projects.tar.zst",
    /* Check that archive, without a cluster. */
    "backup --verify projects.tar.zst",
    /* Write only the changes between two snapshots. */
    "backup --snapshot tuesday --since monday tuesday.tar.zst",
    /* Give a client an identity from the CA in the directory ca. */
    "cert issue --ca ca --name alice --role read-write --out alice.pem",
    /* Create a CA, for a cluster that is set up without init. */
    "cert init --ca ca",
    /* List the revoked certificates. */
    "cert list",
    /* Replace the key and the certificate of an identity. */
    "cert renew alice.pem",
    /* Make all nodes reject an identity. */
    "cert revoke alice.pem",
    /* See when an identity expires. */
    "cert show alice.pem",
    /* Estimate what compressing existing files would save. */
    "compression rewrite /mnt/quorumfs/logs --dry-run",
    /* Compress new file data. */
    "compression on",
    /* Keep three copies, and refuse writes that would get fewer than two. */
    "copies 3 --min 2",
    /* Show the disks of all members. */
    "disk list",
    /* Store file data on another disk of this machine. */
    "disk add /srv/disk2",
    /* Move the data of one disk to a new one. */
    "disk replace /srv/disk1 /srv/disk2",
    /* Move the data off a disk, and stop using it. */
    "disk remove /srv/disk1",
    /* Stop the cluster that up has started, and keep its data. */
    "down --dir ~/qfs",
    /* Find the largest directories. */
    "du /mnt/quorumfs --depth 2",
    /* See whose files take the space. */
    "du /mnt/quorumfs --by user",
    /* Create a cluster, which the other machines reach under the name host1. */
    "init --address host1",
    /* Create a cluster that keeps its log on an SSD, and file data on a hard disk. */
    "init --data /srv/ssd/quorumfs --store /srv/disk1",
    /* Add this machine to a cluster, and mount at another place than /mnt/quorumfs. */
    "join --mount /mnt/shared",
    /* Add a small machine that only votes. */
    "join --witness",
    /* Set a key. */
    "kv put config/mode active",
    /* Add text to the end of a value. */
    "kv append log/today started",
    /* Change a value only if it is still "active". */
    "kv cas config/mode active standby",
    /* Delete a key. */
    "kv delete config/mode",
    /* Print a value. */
    "kv get config/mode",
    /* List the keys that have a prefix. */
    "kv list config/",
    /* Run the transaction in a file. */
    "kv txn script.txt",
    /* Print each change below a prefix. */
    "kv watch config/",
    /* Serve the keys of a volume with Consul's HTTP API. */
    "kv serve /services",
    /* Take this machine out of its cluster. */
    "leave",
    /* Run a program on one machine at a time. */
    "lock /mnt/quorumfs/nightly.lock -- ./nightly-job",
    /* Run it only once a night, although cron starts it on several machines. */
    "lock --once-per 12h /mnt/quorumfs/nightly.lock -- ./nightly-job",
    /* List the holders of locks and their waiters, for a script. */
    "locks --json",
    /* List the members. */
    "member list",
    /* Add a node that was started with node --join. */
    "member add 4=host4:7100",
    /* Let a learner vote. */
    "member promote 4",
    /* Record the room in which a member stands. */
    "member zone 3 attic",
    /* Move a member's data to the others, and remove it. */
    "member remove 3",
    /* Put node 4 in the place of node 3. */
    "member replace 3 4=host4:7100",
    /* Wait until the cluster can do without a machine, as before a reboot. */
    "member ok-to-stop host2 --wait 10m",
    /* Mount a cluster in write-back mode. */
    "mount -o writeback host1:7100,host2:7100,host3:7100 /mnt/shared",
    /* Let a running mount use the program that has just been installed. */
    "mount --upgrade /mnt/shared",
    /* Count the words of all files in a directory. */
    "mr run --app wc --input books --output counts",
    /* Cancel the job that writes to counts. */
    "mr cancel counts",
    /* Coordinate a job whose workers you start yourself. */
    "mr coordinator --listen :7200 --app wc --input in --output out",
    /* Convert every picture in raw to a PNG file in web. */
    "mr each --input raw --output web -- convert {} {out.}.png",
    /* Show the progress of a job. */
    "mr status counts",
    /* Run one task alone, to debug it. */
    "mr task --only map:0 --app wc --input books",
    /* Let this machine work on a running job, with four tasks at a time. */
    "mr worker counts --slots 4",
    /* Run the lab's word count in one process. */
    "mr lab sequential --app wc a.txt b.txt",
    /* Remove the files that a run of the lab has left. */
    "mr lab clean a.txt b.txt",
    /* Start the lab's master. */
    "mr lab master unix:master.sock --app wc a.txt b.txt",
    /* Start a worker for the lab's master. */
    "mr lab worker unix:master.sock unix:worker.sock",
    /* Run this machine's node in the foreground. */
    "node --config /etc/quorumfs/node.conf",
    /* Check its settings before a restart. */
    "node --config /etc/quorumfs/node.conf --validate",
    /* Send a test notification. */
    "notify --test",
    /* Show the use and the limits of all volumes, users and groups. */
    "quota list",
    /* Limit the space of a user. */
    "quota set ann --size 1T",
    /* Remove that user's limits. */
    "quota unset ann",
    /* See what a surviving data directory holds, without changing it. */
    "recover --from-survivor data --address host1:7100",
    /* Load an archive into a new directory of the cluster. */
    "restore --to /restored projects.tar.zst",
    /* Load a full backup and an increment. */
    "restore --to /restored monday.tar.zst tuesday.tar.zst",
    /* Verify and repair all data now, reading 50 MiB per second on each member. */
    "scrub --rate 50M",
    /* Also name the files that have lost data. */
    "scrub --list-damaged",
    /* Let this machine run Debian's PostgreSQL. */
    "service add db postgresql --mountpoint /var/lib/postgresql",
    /* Give that service an address that moves with it. */
    "service add db postgresql --address 192.0.2.50/24",
    /* Let a further machine run it. */
    "service add db",
    /* Move all services off the machine host2. */
    "service drain host2",
    /* See where each service runs. */
    "service list",
    /* Move it to the machine host2. */
    "service move db --to host2",
    /* Stop it on all machines, as before a rollback. */
    "service stop db",
    /* Let it run again. */
    "service start db",
    /* Keep this machine from running it. */
    "service remove db",
    /* Wait for its volume, as the unit quorumfs-volume@db does. */
    "service contend db",
    /* Start this machine's node and mount after a suspension. */
    "service resume",
    /* Stop this machine's node and mount, and keep them from starting at boot. */
    "service suspend",
    /* Simulate 100 clusters with random faults. */
    "sim --seed 1 --runs 100",
    /* Take a snapshot. */
    "snapshot create before-upgrade",
    /* Delete a snapshot. */
    "snapshot delete before-upgrade",
    /* List what has changed in a directory since a snapshot. */
    "snapshot diff before-upgrade --path /projects",
    /* Show the snapshots and the space that they retain. */
    "snapshot list",
    /* Keep a day of hourly snapshots and a week of daily ones. */
    "snapshot schedule --hourly 24 --daily 7",
    /* Wait until the standby has the newest snapshot. */
    "standby sync",
    /* Compare the standby with its source, and fetch what differs. */
    "standby verify --repair",
    /* Limit the transfers to 2 MiB per second. */
    "standby set --rate 2M",
    /* Make the source read-only before a planned switch. */
    "standby demote",
    /* Let the standby accept changes. */
    "standby promote",
    /* Make this cluster a standby of another. */
    "standby follow",
    /* Make a demoted cluster a standby of this one. */
    "standby push",
    /* Make the source forget the standby named vault. */
    "standby remove vault",
    /* Let the schedule delete the snapshots that a promotion has kept. */
    "standby release",
    /* Run the transfers in the foreground. */
    "standby run",
    /* See what a mount does, or why it waits. */
    "stats /mnt/quorumfs",
    /* Check the health from a script. */
    "status --check",
    /* Let a machine join that may only read. */
    "token create --role read-only",
    /* Let a new machine take the place of host3. */
    "token create --replace host3",
    /* List the tokens that can still be used. */
    "token list",
    /* Cancel one of them. */
    "token revoke 5f0c2a9e41b7",
    /* Find the busiest processes and files of a mount. */
    "top /mnt/quorumfs",
    /* Make node 2 the leader. */
    "transfer 2",
    /* Restore a deleted file from the newest snapshot that has it. */
    "undelete /mnt/quorumfs/report.txt",
    /* List the versions of a file. */
    "undelete --list /mnt/quorumfs/report.txt",
    /* Return a whole directory to a snapshot. */
    "undelete --replace --from before-upgrade /mnt/quorumfs/projects",
    /* Start three nodes on this machine, and mount them at ~/qfs/mnt. */
    "up --dir ~/qfs",
    /* Check that two mounts of one cluster behave like one filesystem. */
    "verify /mnt/a /mnt/b",
    /* Make a writable copy of a volume, which shares its data. */
    "volume clone /db /db-test",
    /* Create a directory that can hold 100 GiB. */
    "volume create /teams/web --size 100G",
    /* Delete an empty volume. */
    "volume delete /teams/web",
    /* Print the settings of all volumes and quotas. */
    "volume export",
    /* Create the volumes of such an export, from standard input, before you restore their files. */
    "volume import --no-limits",
    /* Show the use and the limits of all volumes. */
    "volume list",
    /* Take a volume from a holder that has fallen silent. */
    "volume release /db",
    /* Return a volume to a snapshot. */
    "volume rollback /db before-upgrade",
    /* Raise the limit of a volume. */
    "volume set /teams/web --size 200G",
    /* Provide volumes to Docker and Podman. */
    "volume-plugin /mnt/quorumfs/volumes",
    /* Store data that is 30 days old with parity. */
    "parity on --after 30d",
    /* See what parity for chosen volumes would change. */
    "parity on --volumes --dry-run",
    /* See whether all data would fit as whole copies again. */
    "parity off --dry-run",
    /* In the Helm chart, mount volumes for the pods of a Node. */
    "pod agent --node n1 --state /srv/agent",
    /* In the Helm chart, serve claims. */
    "pod control --namespace quorumfs",
    /* In the Helm chart, write a member's settings. */
    "pod prepare --namespace quorumfs --node n1 --state /srv/member",
    /* In a member's pod, delete the files of all deleted claims. */
    "pod purge all",
    /* In a member's pod, check that it votes and has its data. */
    "pod ready",
    /* In the Helm chart, choose the first members. */
    "pod setup --namespace quorumfs --members n1,n2,n3",
    /* Give each Kubernetes claim a volume in this directory. */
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
