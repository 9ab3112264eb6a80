test('daemon-claims', executable('test_daemon_claims', 'test_daemon_claims.c', dependencies: [daemon_dep, cmocka]), suite: 'unit')
test('daemon-csi', executable('test_daemon_csi', 'test_daemon_csi.c', dependencies: [daemon_dep, cmocka]), suite: 'unit')
test('daemon-pod', executable('test_daemon_pod', 'test_daemon_pod.c', dependencies: [daemon_dep, cmocka]), suite: 'unit')
test('daemon-writes', executable('test_daemon_writes', 'test_daemon_writes.c', dependencies: [daemon_dep, cmocka]), suite: 'unit')

# The test runs the driver on the virtual clock and network of tests/unit/kv.
driver_wrapped = []
foreach function : ['io_loop_run', 'io_loop_stop', 'io_clock', 'cli_client_open', 'cli_client_close']
  driver_wrapped += '-Wl,--wrap=' + function
endforeach
test('daemon-driver', executable('test_daemon_driver',
    ['test_daemon_driver.c', '../kv/fake.c', '../kv/fake_node.c', '../kv/world.c'],
    dependencies: [daemon_dep, cmocka], link_args: driver_wrapped),
  suite: 'unit')

namespaces_wrapped = []
foreach function : ['attempt_call', 'slow_links_mount', 'subprocess_run', 'mount_device', 'mount_abort', 'mount_ask',
    'mounts_read', 'mounts_free', 'mount_is_at', 'ioctl', 'mknodat',
    'mount_table_locate', 'mount']
  namespaces_wrapped += '-Wl,--wrap=' + function
endforeach
test('daemon-namespaces', executable('test_daemon_namespaces', 'test_daemon_namespaces.c',
    dependencies: [daemon_dep, cmocka], link_args: namespaces_wrapped),
  suite: 'unit')
