#!/usr/bin/env bash
# limit: 60
# The build of the portable archive rejects a program that would not start on every supported system, or is not hardened.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"

# check FUNCTION LINKER_OPTION... checks a program that calls the function.
check() {
    echo "int $1(void); int main(void) { return $1(); }" | cc -xc - -o program "${@:2}"
    "$TOP/packaging/portable/check-program" program
}

expect 0 '^$' check close_range
expect 0 '^$' check OPENSSL_version_major -lcrypto
expect 1 'needs GLIBC_2.36 of libc.so.6, for: pidfd_open' check pidfd_open
expect 1 'needs libutf8proc.so' check utf8proc_version -lutf8proc
expect 1 'needs libarchive.so' check archive_version_number -larchive
expect 1 'needs libisal.so' check ec_encode_data -lisal
expect 1 'search path' check getpid -Wl,-rpath,/opt
printf '.text\n.quad main\n' >absolute.s
expect 1 'has text relocations' check getpid -xassembler absolute.s -z notext -z noexecstack

# hardened OPTION... checks a program whose own code is built with these further options. Its library is always hardened.
hardened() {
    local flags=(-O2 -fstack-protector-strong -D_FORTIFY_SOURCE=2 -fPIE -pie -z relro -z now)
    printf '#include <stdio.h>\nint NAME(int n, char **v) { char b[9]; sprintf(b, "%%d", n); return puts(b); }\n' >code.c
    mkdir -p own
    cc "${flags[@]}" -DNAME=library -c code.c -o library.o
    cc "${flags[@]}" "$@" -DNAME=main -c code.c -o own/main.o
    cc "${flags[@]}" "$@" own/main.o library.o -o program
    "$TOP/packaging/portable/check-hardening" program own
}

expect 0 '^$' hardened
expect 1 'lacks a stack protector' hardened -fno-stack-protector
expect 1 'lacks fortified calls' hardened -U_FORTIFY_SOURCE
expect 1 'lacks position independence' hardened -no-pie
expect 1 'lacks read-only relocations' hardened -z norelro
expect 1 'lacks immediate binding' hardened -z lazy
expect 1 'lacks a non-executable stack' hardened -z execstack

expect 2 "must be x86_64 or arm64, not 'armv7l'" "$TOP/scripts/package" --portable --arch=armv7l
expect 2 '^usage' "$TOP/scripts/package" --arch arm64
