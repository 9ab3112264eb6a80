monitor_sources = cli_common
foreach name : ['admin/facts', 'monitor/health', 'monitor/metrics', 'monitor/overview', 'monitor/volume_status']
  monitor_sources += '../../../cli' / name + '.c'
endforeach
test('cli-monitor', executable('test_cli_monitor', 'test_cli_monitor.c', monitor_sources,
  dependencies: [kv_dep, io_dep, mr_dep, jansson, libmount, cmocka]), suite: 'unit')
