# The lab tests, by title, on real processes; tests/real/cases/lab-*.sh run them.
executable('raft_node', 'raft_node.c', '../../sim/integers.c', dependencies: [raft_dep, io_dep], include_directories: root)
executable('lab_real', 'lab_real.c', 'lab_later.c', 'host.c', 'flow.c', 'process.c', 'control.c', 'proxy.c', lab_sources,
  dependencies: [kv_dep, io_dep], include_directories: root)
