/* ops_holding.h - answers the virtual attributes of mount/exclusive.h, which change the mode of a running mount. */
#ifndef QFS_MOUNT_OPS_HOLDING_H
#define QFS_MOUNT_OPS_HOLDING_H

struct mount;
struct request;

void mount__holding_take(struct request *r);
void mount__holding_release(struct request *r);
void mount__holding_tell_use(struct request *r);
/* Call it before the mount's requests are cancelled. */
void mount__holding_stop(struct mount *m);

#endif
