cluster_sources = files(
  'address.c',
  'admin.c',
  'at_risk.c',
  'catch_up.c',
  'cluster.c',
  'copies.c',
  'diagnose.c',
  'drain.c',
  'enroll.c',
  'facts.c',
  'files.c',
  'identity.c',
  'machine.c',
  'member_name.c',
  'mount_record.c',
  'mount_table.c',
  'proc.c',
  'reissue.c',
  'renewal.c',
  'revocation.c',
  'request.c',
  'token_text.c',
  'util.c',
)
cluster_deps = [kv_dep, io_dep, jansson, libmount]
cluster_lib = static_library('qfs_cluster', cluster_sources, include_directories: root, dependencies: cluster_deps)
cluster_dep = declare_dependency(link_with: cluster_lib, include_directories: root, dependencies: cluster_deps)
