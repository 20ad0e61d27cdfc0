// Package config reads the configuration of a node: one TOML file, read once at the start.
//
// The file has no secrets. It names the files that have the PINs. Unknown keys are refused, because a misspelt limit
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

// Config is the whole file. example.toml says what each key means, and what it is if it is left out.
type Config struct {
	Node struct {
		ID      string `toml:"id"`
		DataDir string `toml:"data_dir"`
	} `toml:"node"`
	Cluster struct {
		Listen    string        `toml:"listen"`
		Advertise string        `toml:"advertise"`
		Heartbeat time.Duration `toml:"heartbeat"`
		Peers     []string      `toml:"peers"`
	} `toml:"cluster"`
	API struct {
		Listen        string   `toml:"listen"`
		Advertise     string   `toml:"advertise"`
		Names         []string `toml:"names"`
		MetricsListen string   `toml:"metrics_listen"`
	} `toml:"api"`
	Audit struct {
		PublicListen string `toml:"public_listen"`
	} `toml:"audit"`
	Module Module `toml:"module"`
	Boot   Boot   `toml:"boot"`
	Log    struct {
		Level  string `toml:"level"`
		Format string `toml:"format"`
	} `toml:"log"`
	Limits struct {
		RequestsInFlight int `toml:"requests_in_flight"`
		WrongCodes       int `toml:"wrong_codes"`
		CacheMiB         int `toml:"cache_mib"`
		MinFreeMiB       int `toml:"min_free_mib"`
	} `toml:"limits"`
	Place struct {
		MMDB string `toml:"mmdb"`
	} `toml:"place"`
	Backup Backup `toml:"backup"`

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
	Kind         string `toml:"kind"`
	Path         string `toml:"path"`
	InitArgs     string `toml:"init_args"`
	TokenLabel   string `toml:"token_label"`
	Serial       string `toml:"serial"`
	PINFile      string `toml:"pin_file"`
	SoftHSM2Conf string `toml:"softhsm2_conf"`
	ApprovalKey  string `toml:"approval_key"`
	Sessions     int    `toml:"sessions"`
	Resident     int    `toml:"resident"`
	Network      bool   `toml:"network"`
	Socket       string `toml:"socket"`
}

// Backup says where the node puts backups by itself, and how often. S3 needs the last three.
type Backup struct {
	To       string        `toml:"to"`
	Every    time.Duration `toml:"every"`
	Keep     int           `toml:"keep"`
	Endpoint string        `toml:"endpoint"`
	Region   string        `toml:"region"`
	KeyFile  string        `toml:"key_file"`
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
