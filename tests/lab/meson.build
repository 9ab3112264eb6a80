test_lab_sim = executable('test_lab_sim', 'test_lab_sim.c', dependencies: lab_dep)
foreach lab, runs : {'raft': '100', 'kv': '100', 'more': '100'}
  test('lab-sim-' + lab, test_lab_sim, args: [lab, runs], suite: lab == 'kv' ? ['sim', 'full'] : 'sim', timeout: 900)
endforeach

# The lab tests, by title, on real processes; tests/real/labs/lab-*.sh run them.
executable('raft_node', 'raft_node.c', '../../sim/integers.c', dependencies: [raft_dep, io_dep], include_directories: root)
executable('lab_real', 'lab_real.c', 'lab_later.c', 'host.c', 'flow.c', 'process.c', 'control.c', 'proxy.c', lab_sources,
  dependencies: [kv_dep, io_dep], include_directories: root)
