test_lab_sim = executable('test_lab_sim', 'test_lab_sim.c', dependencies: lab_dep)
foreach lab, runs : {'raft': '100', 'kv': '100', 'more': '100'}
  test('lab-sim-' + lab, test_lab_sim, args: [lab, runs], suite: 'sim', timeout: 900)
endforeach
