test('verify-check', executable('test_verify_check', 'test_verify_check.c', dependencies: [verify_dep, cmocka]),
  suite: 'unit', timeout: 300)
