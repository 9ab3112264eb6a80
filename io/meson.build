io_sources = files(
  'addr.c',
  'ca.c',
  'clock.c',
  'conn.c',
  'cow.c',
  'disk.c',
  'disk_files.c',
  'grant.c',
  'huge.c',
  'identity.c',
  'listen.c',
  'loop.c',
  'net.c',
  'process.c',
  'resolve.c',
  'signal.c',
  'spin.c',
  'tls.c',
  'tls_handshake.c',
  'tls_record.c',
  'trace.c',
  'warn.c',
  'watch.c',
  'work.c',
)
io_lib = static_library('qfs_io', io_sources, include_directories: root, dependencies: [base_dep, libuv, openssl, threads])
io_dep = declare_dependency(link_with: io_lib, include_directories: root, dependencies: [base_dep, libuv, openssl, threads])
executable('bench_io', '../bench/bench_io.c', dependencies: io_dep, build_by_default: false)
