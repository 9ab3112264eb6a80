test('cli-alert', executable('test_cli_alert', 'test_cli_alert.c', dependencies: [monitor_dep, cmocka]), suite: 'unit')
test('cli-monitor', executable('test_cli_monitor', 'test_cli_monitor.c', dependencies: [monitor_dep, cmocka]), suite: 'unit')
test('cli-zones', executable('test_cli_zones', 'test_cli_zones.c', dependencies: [monitor_dep, cmocka]), suite: 'unit')
test('cli-service', executable('test_cli_service', 'test_cli_service.c', dependencies: [service_dep, cmocka]), suite: 'unit')
test('cli-local', executable('test_cli_local', 'test_cli_local.c', dependencies: [service_dep, cmocka]),
  suite: 'unit')
