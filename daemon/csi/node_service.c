/* node_service.c - see node_service.h. */
#include "daemon/csi/node_service.h"

#include <sys/mount.h>

#include "base/version.h"
#include "daemon/csi/libraries.h"
#include "daemon/csi/messages.pb-c.h"
#include "daemon/volume/objects.h"
#include "util/path.h"
#include "util/text.h"

/* The values of CSI's enumerations. */
enum {
    ONE_NODE_WRITES = 1,
    ONE_NODE_READS,
    ALL_NODES_READ,
    ONE_OF_ALL_NODES_WRITES,
    ALL_NODES_WRITE,
    ONE_POD_WRITES,
    PODS_OF_ONE_NODE_WRITE
};
enum { UNIT_BYTES = 1, UNIT_INODES };
enum { CAN_GET_VOLUME_STATS = 2, CAN_TELL_POD_FROM_NODE = 5 };

static enum grpc_status reply_with(const ProtobufCMessage *message, struct buf *reply)
{
    protobuf.pack(message, buf_extend(reply, protobuf.get_packed_size(message)));
    return GRPC_OK;
}

static struct slice bytes_of(ProtobufCBinaryData field) { return slice_of(field.data, field.len); }
static bool has_text(ProtobufCBinaryData field, const char *text) { return slice_eq(bytes_of(field), slice_str(text)); }

/* ---- the plugin ---- */

static enum grpc_status describe_plugin(const struct csi_service *s, const void *message, struct buf *reply)
{
    Csi__PluginInfo info = CSI__PLUGIN_INFO__INIT;
    char *version = "1.0.0";
    info.type = "CSIPlugin";
    info.name = CSI_DRIVER;
    info.versions = &version;
    info.n_versions = 1;
    return reply_with(&info.base, reply);
}

/* The kubelet repeats a failed registration by itself. The failure of this call puts the cause in our log. */
static enum grpc_status note_registration(const struct csi_service *s, const void *message, struct buf *reply)
{
    const Csi__RegistrationStatus *status = message;
    if (status->registered) return GRPC_OK;
    grpc_fail(reply, GRPC_OK, "the kubelet has refused the driver: ");
    text_escape(reply, bytes_of(status->error), "");
    return GRPC_FAILED_PRECONDITION;
}

static enum grpc_status identify(const struct csi_service *s, const void *message, struct buf *reply)
{
    Csi__Identity identity = CSI__IDENTITY__INIT;
    identity.name = CSI_DRIVER;
    identity.version = (char *)QFS_VERSION;
    return reply_with(&identity.base, reply);
}

/* That means that the plugin is ready, or that it has no controller service and no topology. */
static enum grpc_status reply_empty(const struct csi_service *s, const void *message, struct buf *reply)
{
    return GRPC_OK;
}

static enum grpc_status describe_node(const struct csi_service *s, const void *message, struct buf *reply)
{
    Csi__NodeInfo info = CSI__NODE_INFO__INIT;
    info.node = (char *)s->node;
    return reply_with(&info.base, reply);
}

static enum grpc_status list_capabilities(const struct csi_service *s, const void *message, struct buf *reply)
{
    static const int32_t types[] = {CAN_GET_VOLUME_STATS, CAN_TELL_POD_FROM_NODE};
    enum { COUNT = sizeof types / sizeof *types };
    Csi__Call calls[COUNT];
    Csi__Capability capabilities[COUNT], *list[COUNT];
    Csi__Capabilities all = CSI__CAPABILITIES__INIT;
    for (size_t i = 0; i < COUNT; i++) {
        calls[i] = (Csi__Call)CSI__CALL__INIT;
        calls[i].has_type = true;
        calls[i].type = types[i];
        capabilities[i] = (Csi__Capability)CSI__CAPABILITY__INIT;
        capabilities[i].call = &calls[i];
        list[i] = &capabilities[i];
    }
    all.capabilities = list;
    all.n_capabilities = COUNT;
    return reply_with(&all.base, reply);
}

/* ---- volumes ---- */

static bool copy_text(ProtobufCBinaryData field, char *out, size_t size)
{
    if (field.len == 0 || field.len >= size || memchr(field.data, 0, field.len)) return false;
    memcpy(out, field.data, field.len);
    out[field.len] = '\0';
    return true;
}

static bool is_below(const char *path, const char *directory)
{
    if (!path_is_within(path, directory) || !path[strlen(directory)]) return false;
    for (const char *slash = path + strlen(directory); *slash; slash = strchrnul(slash + 1, '/')) {
        const size_t length = strcspn(slash + 1, "/");
        if (length <= 2 && strspn(slash + 1, ".") == length) return false;
    }
    return true;
}

static enum grpc_status read_names(const struct csi_service *s, ProtobufCBinaryData volume, ProtobufCBinaryData target,
                                   struct csi_request *out, struct buf *why)
{
    if (!copy_text(volume, out->volume, sizeof out->volume) || !driver_name_is_valid(out->volume))
        return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the volumeHandle '%s' is not the name of a volume",
                         text_show(bytes_of(volume)).text);
    if (!copy_text(target, out->target, sizeof out->target) || !is_below(out->target, s->pods))
        return grpc_fail(why, GRPC_INVALID_ARGUMENT, "'%s' is not below %s; check the chart's value kubeletDirectory",
                         text_show(bytes_of(target)).text, s->pods);
    return GRPC_OK;
}

/* Every mount has nosuid and nodev, and none updates atime. */
static bool needs_no_action(ProtobufCBinaryData flag)
{
    static const char *const flags[] = {"nosuid",   "nodev", "noatime",  "nodiratime",
                                        "relatime", "rw",    "defaults", "_netdev"};
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (has_text(flag, flags[i])) return true;
    return false;
}

static enum grpc_status read_filesystem(const Csi__Filesystem *filesystem, struct csi_request *out, struct buf *why)
{
    if (!filesystem)
        return grpc_fail(why, GRPC_FAILED_PRECONDITION, "quorumfs has no block devices; use volumeMode Filesystem");
    if (filesystem->type.len && !has_text(filesystem->type, "quorumfs"))
        return grpc_fail(why, GRPC_INVALID_ARGUMENT, "a volume of quorumfs has no fsType; omit it");
    for (size_t i = 0; i < filesystem->n_flags; i++) {
        const ProtobufCBinaryData flag = filesystem->flags[i];
        if (has_text(flag, "ro"))
            out->flags |= MS_RDONLY;
        else if (has_text(flag, "noexec"))
            out->flags |= MS_NOEXEC;
        else if (has_text(flag, "writeback"))
            out->writeback = true;
        else if (!needs_no_action(flag))
            return grpc_fail(why, GRPC_INVALID_ARGUMENT, "mountOptions may have ro, noexec and writeback, not '%s'",
                             text_show(bytes_of(flag)).text);
    }
    return GRPC_OK;
}

static enum grpc_status read_use(const Csi__Use *use, struct csi_request *out, struct buf *why)
{
    const int32_t mode = use && use->access ? use->access->mode : 0;
    if (!mode) return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the request has no access mode");
    if (mode < 0 || mode > PODS_OF_ONE_NODE_WRITE || mode == ONE_OF_ALL_NODES_WRITES)
        return grpc_fail(why, GRPC_FAILED_PRECONDITION, "the access mode %d of CSI is not supported", (int)mode);
    if (mode == ONE_NODE_READS || mode == ALL_NODES_READ) out->flags |= MS_RDONLY;
    out->exclusive = mode == ONE_NODE_WRITES || mode >= ONE_POD_WRITES;
    out->is_sole_pod = mode == ONE_POD_WRITES;
    return read_filesystem(use->filesystem, out, why);
}

static enum grpc_status publish(const struct csi_service *s, const void *message, struct buf *why)
{
    const Csi__Publish *m = message;
    struct csi_request request = {.flags = m->read_only ? MS_RDONLY : 0};
    enum grpc_status status = read_names(s, m->volume, m->target, &request, why);
    if (!status) status = read_use(m->use, &request, why);
    if (status) return status;
    for (size_t i = 0; i < m->n_secrets; i++)
        if (has_text(m->secrets[i]->key, CSI_IDENTITY_KEY)) request.identity = bytes_of(m->secrets[i]->value);
    if (request.identity.n) return s->publish(s->arg, &request, why);
    return grpc_fail(why, GRPC_INVALID_ARGUMENT,
                     "the PersistentVolume needs a nodePublishSecretRef; give it an unused name in the chart's "
                     "namespace, where the Secret is then created");
}

static enum grpc_status unpublish(const struct csi_service *s, const void *message, struct buf *why)
{
    const Csi__Published *m = message;
    struct csi_request request = {0};
    const enum grpc_status status = read_names(s, m->volume, m->target, &request, why);
    return status ? status : s->unpublish(s->arg, &request, why);
}

static Csi__Usage usage_of(int32_t unit, uint64_t total, uint64_t unused, uint64_t available)
{
    Csi__Usage usage = CSI__USAGE__INIT;
    usage.has_unit = usage.has_total = usage.has_used = usage.has_available = true;
    usage.unit = unit;
    usage.total = (int64_t)min_u64(total, INT64_MAX);
    usage.used = (int64_t)min_u64(total - min_u64(unused, total), INT64_MAX);
    usage.available = (int64_t)min_u64(available, INT64_MAX);
    return usage;
}

static enum grpc_status measure(const struct csi_service *s, const void *message, struct buf *reply)
{
    const Csi__Published *m = message;
    struct csi_request request = {0};
    struct statvfs st;
    enum grpc_status status = read_names(s, m->volume, m->target, &request, reply);
    if (status && m->volume.len && m->target.len) return GRPC_NOT_FOUND;
    if (!status) status = s->measure(s->arg, &request, &st, reply);
    if (status) return status;
    Csi__Usage bytes =
        usage_of(UNIT_BYTES, st.f_blocks * st.f_frsize, st.f_bfree * st.f_frsize, st.f_bavail * st.f_frsize);
    Csi__Usage files = usage_of(UNIT_INODES, st.f_files, st.f_ffree, st.f_ffree), *both[] = {&bytes, &files};
    Csi__Stats stats = CSI__STATS__INIT;
    stats.usage = both;
    stats.n_usage = sizeof both / sizeof both[0];
    return reply_with(&stats.base, reply);
}

/* ---- dispatching ---- */

static const struct method {
    const char *name;
    const ProtobufCMessageDescriptor *request;
    enum grpc_status (*run)(const struct csi_service *s, const void *message, struct buf *reply);
} methods[] = {
    {"/pluginregistration.Registration/GetInfo", &csi__empty__descriptor, describe_plugin},
    {"/pluginregistration.Registration/NotifyRegistrationStatus", &csi__registration_status__descriptor,
     note_registration},
    {"/csi.v1.Identity/GetPluginInfo", &csi__empty__descriptor, identify},
    {"/csi.v1.Identity/GetPluginCapabilities", &csi__empty__descriptor, reply_empty},
    {"/csi.v1.Identity/Probe", &csi__empty__descriptor, reply_empty},
    {"/csi.v1.Node/NodeGetInfo", &csi__empty__descriptor, describe_node},
    {"/csi.v1.Node/NodeGetCapabilities", &csi__empty__descriptor, list_capabilities},
    {"/csi.v1.Node/NodePublishVolume", &csi__publish__descriptor, publish},
    {"/csi.v1.Node/NodeUnpublishVolume", &csi__published__descriptor, unpublish},
    {"/csi.v1.Node/NodeGetVolumeStats", &csi__published__descriptor, measure},
};

enum grpc_status csi_handle(void *service, const char *method, struct slice request, struct buf *reply)
{
    for (const struct method *m = methods; m < methods + sizeof methods / sizeof *methods; m++) {
        if (strcmp(method, m->name) != 0) continue;
        ProtobufCMessage *message = protobuf.unpack(m->request, NULL, request.n, request.p);
        if (!message) return grpc_fail(reply, GRPC_INVALID_ARGUMENT, "the request's message is malformed");
        const enum grpc_status status = m->run(service, message, reply);
        protobuf.free_unpacked(message, NULL);
        return status;
    }
    return grpc_fail(reply, GRPC_UNIMPLEMENTED, "quorumfs does not serve %s", text_show(slice_str(method)).text);
}
