# The services. debian/rules says which of them the package enables, and ../common.sh which of them an upgrade restarts.
units = [
  'quorumfs.service',
  'quorumfs-cover@.service',
  'quorumfs-kv.service',
  'quorumfs-mounts.service',
  'quorumfs-notify.service',
  'quorumfs-notify.timer',
  'quorumfs-provisioner.service',
  'quorumfs-volume-plugin.service',
  'quorumfs-volume-plugin.socket',
  'quorumfs-volume@.service',
  'quorumfs-volume@.target',
]
prefix = get_option('prefix')
systemd_prefix = get_option('systemd_prefix') == '' ? prefix : get_option('systemd_prefix')
paths = {'bindir': prefix / get_option('bindir'), 'libexecdir': prefix / get_option('libexecdir')}

foreach unit : units
  configure_file(input: unit + '.in', output: unit, configuration: paths, install_dir: systemd_prefix / 'lib/systemd/system')
endforeach
configure_file(input: 'quorumfs-generator.in', output: 'quorumfs-generator', configuration: paths,
  install_dir: systemd_prefix / 'lib/systemd/system-generators', install_mode: 'rwxr-xr-x')
install_data('sysusers.conf', rename: 'quorumfs.conf', install_dir: systemd_prefix / 'lib/sysusers.d')
# Any change to node.conf makes dpkg stop an upgrade with a question on every configured machine.
meson.add_install_script('activate', systemd_prefix, files('../node.conf'), paths['libexecdir'] / 'quorumfs')
