# All that three consensus cores can come to, within bounds.
test('explore', executable('test_explore', 'test_explore.c', 'search.c', 'node.c', 'pool.c', dependencies: raft_dep),
  suite: ['sim', 'slow'], timeout: 600)
test('explore-thin', executable('test_thin_model', 'test_thin_model.c', dependencies: [base_dep, cmocka]),
  suite: ['sim', 'slow'], timeout: 600)
test('explore-log', executable('test_log_policy', 'test_log_policy.c', dependencies: [raft_dep, cmocka]),
  suite: 'sim', timeout: 600)
test('explore-loans', executable('test_loans_model', 'test_loans_model.c', 'attributes_model.c', dependencies: [mount_dep, cmocka]),
  suite: 'heavy', timeout: 600)
test('explore-link-count', executable('test_link_count_model', 'test_link_count_model.c', dependencies: [mount_dep, cmocka]),
  suite: 'unit', timeout: 300)
