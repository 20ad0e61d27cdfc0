package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

const (
	atlasPackage = "world-atlas@2.0.2"
	atlasArchive = "world-atlas-2.0.2.tgz"
	atlasSHA256  = "032e7765f2ce00edaeafec23ff22bc3b77e42987c257da944cc585b452c05b97"
)

// atlas has the files that the map needs from npm's world-atlas.
type atlas struct {
	topology []byte // TopoJSON, at 1:50 million
	licence  []byte
}

func fetchAtlas() (a atlas, err error) {
	folder, err := os.MkdirTemp("", "world-atlas-")
	if err != nil {
		return a, err
	}
	defer os.RemoveAll(folder)
	if output, err := exec.Command("npm", "pack", "--pack-destination", folder, atlasPackage).CombinedOutput(); err != nil {
		return a, fmt.Errorf("running npm: %w: %s", err, output)
	}
	path := filepath.Join(folder, atlasArchive)
	archive, err := os.ReadFile(path)
	if err != nil {
		return a, err
	}
	if sum := fmt.Sprintf("%x", sha256.Sum256(archive)); sum != atlasSHA256 {
		return a, fmt.Errorf("the archive has the SHA-256 %s, and not %s", sum, atlasSHA256)
	}
	if a.topology, err = exec.Command("tar", "-xzOf", path, "package/countries-50m.json").Output(); err != nil {
		return a, err
	}
	a.licence, err = exec.Command("tar", "-xzOf", path, "package/LICENSE").Output()
	return a, err
}
