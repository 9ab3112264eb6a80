quorumfs-cert(1)

# NAME

quorumfs-cert - create, renew and revoke TLS identities

# SYNOPSIS

*quorumfs* *cert* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## cert

*cert init --ca* _DIR_ [*--days* _N_]
	Create a certificate authority (CA), valid for 3650 days by default.

*cert issue --ca* _DIR_ *--name* _NAME_ *--role* _ROLE_ *--out* _FILE_ [*--volume* _PATH_] [*--days* _N_]
	Write an identity, valid for 730 days by default. The roles are node, admin, read-write and
	read-only. The last two can be confined to a volume.

*cert show* _FILE_
	Print the name, role, serial number and expiry of a certificate.

*cert renew* [*--if-due*] [_FILE_]
	Replace the key and certificate of an identity, with the help of a node that holds its CA. With *--if-due*, do so only
	after two thirds of the certificate's life.

*cert revoke* _FILE_ | *--serial* _HEX_
	Make all nodes reject a certificate and its renewals, and close their connections. This needs the
	role admin.

*cert revoke --machine* _ID_ | [*--ca* _DIR_] *--name* _NAME_
	Revoke a machine with all its identities and tokens. A name that several machines have had is refused. With *--ca*,
	also revoke every identity that this CA has issued to _NAME_, even if it has never connected.

*cert list* [*--machines*]
	Print the revoked certificates, or the machines and their ids.

If a member's own identity has expired or is dated in the future, its node issues it again when it starts or when its
clock is corrected. A revoked identity stays revoked.

Revoking a machine ends these identities:

- those that it got when it joined;
- all that were issued to its name;
- those that were written to its *tls* directory as *node.pem*, *admin.pem* or *mount.pem*.

An identity that is issued after the revocation is valid, so *cert issue* can admit the same name again.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: cert

Give a client an identity from the CA in the directory ca:

```
quorumfs cert issue --ca ca --name alice --role read-write --out alice.pem
```

Create a CA, for a cluster that is set up without init:

```
quorumfs cert init --ca ca
```

List the revoked certificates:

```
quorumfs cert list
```

Replace the key and the certificate of an identity:

```
quorumfs cert renew alice.pem
```

Make all nodes reject an identity:

```
quorumfs cert revoke alice.pem
```

See when an identity expires:

```
quorumfs cert show alice.pem
```

# SEE ALSO

*quorumfs*(1), *quorumfs-setup*(1)
