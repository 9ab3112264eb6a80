/* contend.h - the program of quorumfs-volume@NAME.service. It carries out the plans of kv/contender.h.
 *
 * The unit sets the variables of admin/service/settings.h. SIGTERM makes the program stop its
 * service and exit. SIGHUP replaces it with the installed program, while the service keeps running. */
#ifndef QFS_DAEMON_SERVICE_CONTEND_H
#define QFS_DAEMON_SERVICE_CONTEND_H

/* Both return an exit code. The second kills whatever the first has left running, as after a crash. */
int service_contend(const char *name);
int service_clean_up(const char *name);

#endif
