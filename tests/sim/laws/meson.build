sim_laws_sources = files(
  'census.c',
  'checks.c',
  'claim_stories.c',
  'client.c',
  'command_stories.c',
  'commands.c',
  'faults.c',
  'finish.c',
  'full_member.c',
  'operator.c',
  'recover.c',
  'reinstall.c',
  'remedy_stories.c',
  'stories.c',
  'story.c',
  'test_sim_laws.c',
  'trials.c',
  'world.c',
)
sim_laws = executable('test_sim_laws', sim_laws_sources, dependencies: [sim_cluster_dep, change_dep, recover_dep, cmocka])
test('sim-laws', sim_laws, suite: ['optimized', 'slow'], timeout: 900)
test('sim-links', executable('test_sim_links', 'test_sim_links.c', dependencies: [sim_cluster_dep, monitor_dep, cmocka]),
  suite: ['optimized', 'slow'], timeout: 600)
test('sim-full-member',
  executable('test_sim_full_member', 'test_sim_full_member.c', 'full_member.c', dependencies: [sim_cluster_dep, recover_dep, cmocka]),
  suite: 'unit', timeout: 600)
