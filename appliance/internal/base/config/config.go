// Package config reads configurations: that of a node with Load, and those of clients and connectors with Decode. Each is one TOML
// file, which is read into a tagged struct once at the start.
//
// A node's file has no secrets. It names the files that have the PINs. Unknown keys are refused, because a misspelt limit
// would be no limit. All mistakes are reported at once.
package config

import (
	"cmp"
	_ "embed"
	"strings"
	"time"
)

// Example is a commented configuration that is valid but for the files that it names.
//
//go:embed example.toml
var Example string

// Config is the whole file. The comments of its settings are the text of reference.md in the manual: run `go generate` in the package
// connect after a change.
type Config struct {
	Node struct {
		// The node's name for as long as its disk lives. A node whose disk was lost rejoins under a new one. Limits: 1 to 63 lower-case
		// letters, digits and inner hyphens. Required.
		ID string `toml:"id"`
		// The folder with the node's identity, Raft's log and the state. It is created if it is missing. Limits: an
		// absolute path. Required.
		DataDir string `toml:"data_dir"`
	} `toml:"node"`
	Cluster struct {
		// The address on which the node listens for other nodes. Limits: HOST:PORT. Required.
		Listen string `toml:"listen"`
		// The address that other nodes dial. Default: `listen`. Limits: HOST:PORT; needed if `listen` names all addresses.
		Advertise string `toml:"advertise"`
		// How long a follower waits for its leader before it seeks election. Limits: 20ms to 1m.
		Heartbeat time.Duration `toml:"heartbeat"`
		// Where the node looks for others first. It is needed only if all nodes have got other addresses while they were off. Limits: each
		// is ID=HOST:PORT.
		Peers []string `toml:"peers"`
	} `toml:"cluster"`
	API struct {
		// The address on which the node listens for clients. Limits: HOST:PORT. Required.
		Listen string `toml:"listen"`
		// The address that clients and joining nodes dial. Default: `listen`. Limits: HOST:PORT; needed if `listen` names all addresses.
		Advertise string `toml:"advertise"`
		// More host names and IP addresses for the node's certificate. Limits: up to 16.
		Names []string `toml:"names"`
		// The address of `/metrics`, `/livez` and `/readyz`, over plain HTTP. Keep it on an internal network. Default:
		// off. Limits: HOST:PORT.
		MetricsListen string `toml:"metrics_listen"`
	} `toml:"api"`
	Audit struct {
		// The address at which anyone can read the audit log, over plain HTTP. The log names clients, operators and nodes, and the
		// pseudonyms of accounts. Default: off. Limits: HOST:PORT.
		PublicListen string `toml:"public_listen"`
	} `toml:"audit"`
	Module Module `toml:"module"`
	Boot   Boot   `toml:"boot"`
	Log    struct {
		// The lowest level that the node's own log shows. Limits: `trace`, `debug`, `info`, `warn` or `error`.
		Level string `toml:"level"`
		// The format of the node's own log. Limits: `text` or `json`.
		Format string `toml:"format"`
	} `toml:"log"`
	Limits struct {
		// Requests that are worked on together, at most half of them for one tenant. More are answered with 503. Limits: 1 to 1048576.
		RequestsInFlight int `toml:"requests_in_flight"`
		// Wrong codes of one tenant after which answers to guesses take 2 seconds. One is forgotten every 10 seconds, and one with every 4
		// right codes. Limits: 1 to 1073741824.
		WrongCodes int `toml:"wrong_codes"`
		// Memory for blocks of the state, in MiB. Limits: 1 to 1048576.
		CacheMiB int `toml:"cache_mib"`
		// Free disk space, in MiB, below which the node verifies no codes. The alarm comes at twice as much. Limits: 1 to 1048576.
		MinFreeMiB int `toml:"min_free_mib"`
	} `toml:"limits"`
	Place struct {
		// A GeoIP database in MaxMind's format, such as GeoLite2-City. With it, users see where a sign-in comes from. Limits:
		// an absolute path.
		MMDB string `toml:"mmdb"`
	} `toml:"place"`
	Backup Backup `toml:"backup"`

	// SoftwareState is the folder of a safe in software: see LoadSafe.
	SoftwareState string

	path        string
	credentials string // $CREDENTIALS_DIRECTORY
}

// Kinds of modules.
const (
	PKCS11 = "pkcs11"
	TPM    = "tpm"
)

// Module is the hardware that holds the keys.
type Module struct {
	// The kind of hardware. Limits: `pkcs11` or `tpm`.
	Kind string `toml:"kind"`
	// The vendor's PKCS#11 library, or the TPM's device. Limits: an absolute path. Required.
	Path string `toml:"path"`
	// Arguments for a library that wants some when it is initialised, such as NSS. Limits: not for a TPM.
	InitArgs string `toml:"init_args"`
	// The token's label. A token needs this, `serial`, or both. Limits: up to 32 bytes; not for a TPM.
	TokenLabel string `toml:"token_label"`
	// The token's serial number. Limits: up to 16 bytes; not for a TPM.
	Serial string `toml:"serial"`
	// The file with the user PIN: one line of up to 255 bytes, or a sealed PIN. Default: for a token, the systemd credential `pin`.
	// Limits: an absolute path, mode 600.
	PINFile string `toml:"pin_file"`
	// The value of `SOFTHSM2_CONF`, for virtual hardware. Limits: an absolute path; not for a TPM.
	SoftHSM2Conf string `toml:"softhsm2_conf"`
	// The public SSH key (ECDSA P-256) that approves the nodes to which a TPM gives the cluster's keys. It is the same on all nodes.
	// Limits: an absolute path; a TPM needs it, and a token can't have it.
	ApprovalKey string `toml:"approval_key"`
	// The file with the password of the TPM's owner hierarchy: one line, as `tpm2_changeauth` takes it, with `hex:`, `str:` or no prefix.
	// Default: the TPM has none. Limits: an absolute path, mode 600; only for a TPM.
	OwnerPasswordFile string `toml:"owner_password_file"`
	// The node leaves `/dev/tpm0` to other programs, and sign-ins take the TPM at least three times as long. Limits: only for a TPM.
	NeverBorrow bool `toml:"never_borrow"`
	// Sessions with the module. Default: 16, or what the module allows. Limits: 0 to 4096.
	Sessions int `toml:"sessions"`
	// Seeds that stay loaded in the module. Default: 64, or what the module allows. Limits: 0 to 16777216.
	Resident int `toml:"resident"`
	// The module's process may open connections: for network HSMs, and for tokens behind a daemon such as pcscd.
	Network bool `toml:"network"`
	// The Unix socket of `strongroom-module`, if the module has a service of its own. Default: the node starts the module's
	// process. Limits: an absolute path.
	Socket string `toml:"socket"`
}

// Backup says where the node puts backups by itself, and how often. S3 needs the last three.
type Backup struct {
	// Where the node writes scheduled backups. Default: off. Limits: an absolute path, or `s3://BUCKET/PREFIX`.
	To string `toml:"to"`
	// The node makes one backup in each such period. Limits: at least 1s.
	Every time.Duration `toml:"every"`
	// How many periods keep their last backup. The same number of newest backups is kept too. Others are deleted
	// when these don't need them. Limits: 1 to 10000.
	Keep int `toml:"keep"`
	// The address of the S3 service. Limits: an https or http URL.
	Endpoint string `toml:"endpoint"`
	// The region of the S3 bucket.
	Region string `toml:"region"`
	// The file with the S3 key: one line, `ACCESS-KEY-ID:SECRET-ACCESS-KEY`. Limits: an absolute path, mode 600; S3 needs it.
	KeyFile string `toml:"key_file"`
}

// Defaults is a configuration with every default and nothing else.
func Defaults() (c Config) {
	c.Cluster.Heartbeat = time.Second
	c.Module.Kind = PKCS11
	c.Boot = Boot{
		TPM: "/dev/tpmrm0", ImageKey: "/run/systemd/tpm2-pcr-public-key.pem", Approvals: "/run/systemd/tpm2-pcr-signature.json",
	}
	c.Log.Level, c.Log.Format = "info", "text"
	c.Limits.RequestsInFlight, c.Limits.WrongCodes = 1024, 100
	c.Limits.CacheMiB, c.Limits.MinFreeMiB = 64, 256
	c.Backup = Backup{Every: 24 * time.Hour, Keep: 14, Endpoint: "https://s3.amazonaws.com"}
	return c
}

// Path is the file that the configuration was read from.
func (c *Config) Path() string { return c.path }

// ClusterAddress is what other nodes dial.
func (c *Config) ClusterAddress() string { return cmp.Or(c.Cluster.Advertise, c.Cluster.Listen) }

// Peers are the addresses at which this node looks for others first, by their ids.
func (c *Config) Peers() map[string]string {
	all := map[string]string{}
	for _, p := range c.Cluster.Peers {
		id, address, _ := strings.Cut(p, "=")
		all[id] = address
	}
	return all
}

// APIAddress is what clients dial.
func (c *Config) APIAddress() string { return cmp.Or(c.API.Advertise, c.API.Listen) }
