sim_laws = executable('test_sim_laws', 'test_sim_laws.c', 'census.c', 'checks.c', 'client.c', 'faults.c', 'operator.c',
  'recover.c', 'stories.c', 'trials.c', 'world.c', dependencies: [sim_cluster_dep, monitor_dep, cmocka])
test('sim-laws', sim_laws, suite: ['optimized', 'slow'], timeout: 900)
test('sim-links', executable('test_sim_links', 'test_sim_links.c', dependencies: [sim_cluster_dep, monitor_dep, cmocka]),
  suite: ['optimized', 'slow'], timeout: 600)
