service_sources = files(
  'addresses.c',
  'fill.c',
  'local.c',
  'orders.c',
  'points.c',
  'tie.c',
  'units.c',
)
service_lib = static_library('qfs_service', service_sources, include_directories: root, dependencies: monitor_dep)
service_dep = declare_dependency(link_with: service_lib, include_directories: root, dependencies: monitor_dep)
