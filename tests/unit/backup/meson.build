test('backup-headers', executable('test_backup_headers', 'test_backup_headers.c', dependencies: [backup_dep, cmocka]),
  suite: 'unit')
test('backup-demand', executable('test_backup_demand', 'test_backup_demand.c', dependencies: [backup_dep, cmocka]),
  suite: 'unit')
test('recover-columns', executable('test_recover_columns', 'test_recover_columns.c', dependencies: [recover_dep, cmocka]),
  suite: 'unit')

# The test runs the jobs on the virtual clock and network of tests/unit/kv, and stops them at chosen requests.
backup_wrapped = []
foreach function : ['io_loop_run', 'io_loop_stop', 'io_clock', 'kv_call_patiently', 'backup__sink_open',
    'backup__sink_write', 'backup__sink_flush', 'backup__sink_close']
  backup_wrapped += '-Wl,--wrap=' + function
endforeach
test('backup-undelete', executable('test_backup_undelete',
    ['test_backup_undelete.c', '../kv/fake.c', '../kv/fake_node.c', '../kv/world.c'],
    dependencies: [backup_dep, cmocka], link_args: backup_wrapped),
  suite: 'unit', timeout: 300)

replayed = []
foreach release : ['e6c40c7', '0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0',
    '0.9.0', '0.10.0', '0.11.0', '0.12.0', '0.13.0', '0.14.0']
  replayed += meson.project_source_root() / 'tests/fixtures/replay' / release + '.tar.xz'
endforeach
test('replay', executable('test_replay', 'test_replay.c', dependencies: [recover_dep, cmocka]), args: replayed,
  suite: 'unit', timeout: 120)
