backup_sources = files(
  'acl.c',
  'create.c',
  'fetch.c',
  'job.c',
  'member.c',
  'pipeline.c',
  'reader.c',
  'restore.c',
  'seal.c',
  'sink.c',
  'source.c',
  'writer.c',
)
backup_deps = [kv_dep, io_dep, dependency('libarchive', version: '>=3.6'), zstd]
backup_lib = static_library('qfs_backup', backup_sources, include_directories: root, dependencies: backup_deps)
backup_dep = declare_dependency(link_with: backup_lib, include_directories: root, dependencies: backup_deps)
