executable('kvload', 'kvload.c', '../cli/cluster.c', '../cli/identity.c', '../cli/util.c', dependencies: [mr_dep, kv_dep, io_dep], include_directories: root)
executable('bench_store', 'bench_store.c', dependencies: kv_dep, include_directories: root)
executable('fsops', 'fsops.c', dependencies: base_dep, include_directories: root)
executable('delay', 'delay.c', include_directories: root)
