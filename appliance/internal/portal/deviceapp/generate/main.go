// Command generate writes the app's map and its PNG icons into the folder static. It gets the map's data with npm.
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if err := writeFiles("static"); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func writeFiles(folder string) error {
	files, err := drawIcons()
	if err != nil {
		return fmt.Errorf("drawing the icons: %w", err)
	}
	atlas, err := fetchAtlas()
	if err != nil {
		return fmt.Errorf("fetching %s: %w", atlasPackage, err)
	}
	if files["map.svg"], err = drawMap(atlas); err != nil {
		return fmt.Errorf("drawing the map: %w", err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
