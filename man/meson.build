scdoc = find_program('scdoc')
foreach page : ['quorumfs.1', 'quorumfs-kv.1', 'quorumfs-mr.1', 'quorumfs-mr-tables.1', 'quorumfs-mr-each.1',
                'quorumfs-node.conf.5', 'quorumfs-internals.7', 'mount.quorumfs.8']
  custom_target(page, input: page + '.scd', output: page, command: scdoc, feed: true, capture: true,
    install: true, install_dir: get_option('mandir') / 'man' + page.split('.')[-1])
endforeach
install_symlink('mount.fuse.quorumfs.8', pointing_to: 'mount.quorumfs.8', install_dir: get_option('mandir') / 'man8')
