backup_sources = files(
  'acl.c',
  'contents.c',
  'copier.c',
  'create.c',
  'diff.c',
  'fetch.c',
  'increment.c',
  'job.c',
  'kept.c',
  'libarchive.c',
  'member.c',
  'pax.c',
  'pipeline.c',
  'plan.c',
  'quotas.c',
  'reader.c',
  'replace.c',
  'restore.c',
  'scan.c',
  'seal.c',
  'sink.c',
  'source.c',
  'undelete.c',
  'undo_point.c',
  'versions.c',
  'volumes.c',
  'writer.c',
)
libarchive_headers = dependency('libarchive', version: '>=3.6').partial_dependency(compile_args: true, includes: true)
backup_deps = [kv_dep, io_dep, libarchive_headers, util_dep, zstd]
backup_lib = static_library('qfs_backup', backup_sources, include_directories: root, dependencies: backup_deps)
backup_dep = declare_dependency(link_with: backup_lib, include_directories: root, dependencies: backup_deps)
