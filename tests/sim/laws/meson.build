sim_laws_sources = files(
  'census.c',
  'checks.c',
  'claim_stories.c',
  'client.c',
  'command_stories.c',
  'commands.c',
  'drop_stories.c',
  'endurance_stories.c',
  'faults.c',
  'finish.c',
  'full_member.c',
  'limit_stories.c',
  'log_stories.c',
  'model.c',
  'model_stories.c',
  'operator.c',
  'reads.c',
  'recover.c',
  'recover_stories.c',
  'reinstall.c',
  'remedy_stories.c',
  'repair.c',
  'restart_stories.c',
  'shortages.c',
  'space_stories.c',
  'stories.c',
  'story.c',
  'survivors.c',
  'test_sim_laws.c',
  'trials.c',
  'world.c',
)
# Unlike other tests, these take much longer to run than to compile.
sim_laws = executable('test_sim_laws', sim_laws_sources, c_args: '-O2',
  dependencies: [sim_cluster_dep, change_dep, recover_dep, cmocka])
test('sim-laws', sim_laws, args: 'test_laws*', suite: ['optimized', 'slow'], timeout: 900)
test('sim-laws-stories', sim_laws, args: 'test_stories', suite: ['optimized', 'slow'], timeout: 900)
test('sim-links', executable('test_sim_links', 'test_sim_links.c', dependencies: [sim_cluster_dep, monitor_dep, cmocka]),
  suite: ['optimized', 'slow'], timeout: 600)
test('sim-full-member',
  executable('test_sim_full_member', 'test_sim_full_member.c', 'full_member.c', 'survivors.c',
    dependencies: [sim_cluster_dep, recover_dep, cmocka]),
  suite: 'unit', timeout: 600)
