test('cli-monitor', executable('test_cli_monitor', 'test_cli_monitor.c', dependencies: [monitor_dep, cmocka]), suite: 'unit')
