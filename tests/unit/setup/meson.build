test('setup-machine', executable('test_setup_machine', 'test_setup_machine.c', dependencies: [setup_dep, cmocka]), suite: 'unit')
