monitor_sources = files(
  'alert.c',
  'clients.c',
  'disks.c',
  'health.c',
  'http.c',
  'http_linger.c',
  'http_listen.c',
  'http_pages.c',
  'libmicrohttpd.c',
  'local.c',
  'memory.c',
  'metrics.c',
  'monitor.c',
  'outlook.c',
  'overview.c',
  'placement.c',
  'problem.c',
  'quotas.c',
  'remedy.c',
  'services.c',
  'slow.c',
  'space.c',
  'standby_lag.c',
  'table.c',
  'warnings.c',
)
monitor_sources += custom_target('status-page', input: ['page.html', 'page.css', 'page.js'], output: 'page.c',
  command: [find_program('embed.py'), '@INPUT@'], capture: true)
monitor_deps = [cluster_dep, microhttpd_headers]
monitor_lib = static_library('qfs_monitor', monitor_sources, include_directories: root, dependencies: monitor_deps)
monitor_dep = declare_dependency(link_with: monitor_lib, include_directories: root, dependencies: monitor_deps)
