#!/usr/bin/env bash
# scripts/setup disables the services of the packages that it installs, and no others. A script takes the place of apt,
# and /etc is an overlay in a private mount namespace.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
needs systemctl update-rc.d
isolate --net
shadow /etc
mkdir bin
cat >bin/dpkg-query <<'S'
#!/bin/bash -e
[ "$1" = -L ]
for name in "${@:2}"; do printf '%s\n' "/etc/systemd/system/$name-unit.service" "/etc/init.d/$name-script"; done
S
cat >bin/add-services <<'S'
#!/bin/bash -e
printf '[Service]\nExecStart=true\n[Install]\nWantedBy=multi-user.target\n' >"/etc/systemd/system/$NAME-unit.service"
systemctl -q enable "$NAME-unit"
printf '#!/bin/sh\n### BEGIN INIT INFO\n# Provides: %s\n# Default-Start: 2 3 4 5\n### END INIT INFO\n' "$NAME-script" |
    install /dev/stdin "/etc/init.d/$NAME-script"
update-rc.d "$NAME-script" defaults
S
# Another run of apt installs NAME-other while this one waits for the lock.
cat >bin/apt-get <<'S'
#!/bin/bash -e
[[ $* == *"install -y"* ]] || exit 0
for name in "$NAME"{-other,-upgraded,}; do NAME=$name add-services; done
printf 'Unpacking %s (2) over (1) ...\r\nUnpacking %s (1:2.0-1) ...\r\n' "$NAME-upgraded" "$NAME"
exit "$CODE"
S
chmod +x bin/*
NAME=qfs-earlier bin/add-services

for code in 0 1; do
    say "apt exits with $code"
    expect $code "disabling qfs-new$code-unit" env PATH="$WORK/bin:$PATH" NAME=qfs-new$code CODE=$code "$TOP/scripts/setup"
    for kind in unit script; do
        expect 1 '^disabled$' systemctl is-enabled qfs-new$code-$kind
        for name in earlier "new$code"-{other,upgraded}; do expect 0 '^enabled$' systemctl is-enabled "qfs-$name-$kind"; done
    done
done
