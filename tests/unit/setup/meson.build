test('setup-machine', executable('test_setup_machine', 'test_setup_machine.c', dependencies: [setup_dep, cmocka]), suite: 'unit')
test('setup-node-conf', executable('test_node_conf', 'test_node_conf.c', dependencies: [setup_dep, cmocka]), suite: 'unit')
