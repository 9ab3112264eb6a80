service_sources = files(
  'addresses.c',
  'fill.c',
  'groups.c',
  'local.c',
  'orders.c',
  'outside.c',
  'plan.c',
  'points.c',
  'roles.c',
  'settings.c',
  'tie.c',
  'units.c',
)
service_lib = static_library('qfs_service', service_sources, include_directories: root, dependencies: monitor_dep)
service_dep = declare_dependency(link_with: service_lib, include_directories: root, dependencies: monitor_dep)
