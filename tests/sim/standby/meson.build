test('sim-standby', executable('test_sim_standby', 'test_sim_standby.c', 'pair.c', 'tree.c',
    dependencies: [sim_cluster_dep, standby_dep, cmocka]), suite: ['optimized', 'slow'], timeout: 900)
test('fs-delta', executable('test_fs_delta', 'test_fs_delta.c', 'tree.c', dependencies: [sim_codec_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('sim-unsent', executable('test_sim_unsent', 'test_sim_unsent.c', 'pair.c', 'tree.c',
    dependencies: [sim_cluster_dep, standby_dep, cmocka]), suite: 'optimized', timeout: 600)
