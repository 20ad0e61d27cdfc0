package pamcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const sshdConfig = "/etc/ssh/sshd_config"

// sshdSettings has values by their keywords, which are in lower case.
type sshdSettings map[string]string

// sshdBlock is the lines of sshd's files that apply to everybody, or one Match block.
type sshdBlock struct {
	place    string   // of the Match line; empty for the former
	criteria []string // the words after Match
	settings sshdSettings
	places   map[string]string // of the line that gives each setting
}

// askSSHD returns the settings that apply outside Match blocks or, with more arguments, to one connection.
func (m Machine) askSSHD(ctx context.Context, more ...string) (sshdSettings, error) {
	program, err := exec.LookPath("sshd")
	if err != nil {
		program = "/usr/sbin/sshd" // root's PATH may lack that folder after su
	}
	arguments := append([]string{"-T", "-f", filepath.Join(m.Root, sshdConfig)}, more...)
	output, err := exec.CommandContext(ctx, program, arguments...).Output()
	if failure, hasRun := errors.AsType[*exec.ExitError](err); hasRun {
		return nil, fmt.Errorf("`sshd -T` says %q", strings.TrimSpace(string(failure.Stderr)))
	}
	if err != nil {
		return nil, err
	}

	settings := sshdSettings{}
	for line := range strings.Lines(string(output)) {
		keyword, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		settings[keyword] = value
	}
	return settings, nil
}

// readSSHDBlocks returns the lines for everybody, and then each Match block. sshd -T doesn't show those.
func (m Machine) readSSHDBlocks() ([]*sshdBlock, error) {
	blocks := []*sshdBlock{newSSHDBlock("", nil)}
	err := m.readSSHDFile(sshdConfig, blocks[0], &blocks, 0)
	return blocks, err
}

func newSSHDBlock(place string, criteria []string) *sshdBlock {
	return &sshdBlock{place: place, criteria: criteria, settings: sshdSettings{}, places: map[string]string{}}
}

// keywordAliases has the present name of each former one.
var keywordAliases = map[string]string{
	"challengeresponseauthentication": "kbdinteractiveauthentication",
	"skeyauthentication":              "kbdinteractiveauthentication",
}

// readSSHDFile adds a file's lines to the current block, until a Match line begins another.
func (m Machine) readSSHDFile(file string, current *sshdBlock, blocks *[]*sshdBlock, depth int) error {
	text, err := m.readFile(file)
	if err != nil {
		return err
	}

	for i, line := range strings.Split(text, "\n") {
		words := splitSSHDLine(line)
		if len(words) < 2 {
			continue
		}

		place, keyword := fmt.Sprintf("%s:%d", file, i+1), strings.ToLower(words[0])
		if alias := keywordAliases[keyword]; alias != "" {
			keyword = alias
		}
		switch {
		case keyword == "match":
			current = newSSHDBlock(place, words[1:])
			*blocks = append(*blocks, current)
		case keyword == "include" && depth < maxIncludeDepth: // sshd -T fails for more
			for _, included := range m.expandSSHDIncludes(words[1:]) {
				if err := m.readSSHDFile(included, current, blocks, depth+1); err != nil {
					return err
				}
			}
		case current.places[keyword] == "": // the first value counts
			current.settings[keyword], current.places[keyword] = strings.ToLower(strings.Join(words[1:], " ")), place
		}
	}
	return nil
}

// splitSSHDLine returns a line's words without its comment. An equals sign can stand for a space.
func splitSSHDLine(line string) []string {
	words := strings.Fields(strings.NewReplacer("=", " ", `"`, "", "'", "").Replace(line))
	if i := slices.IndexFunc(words, func(word string) bool { return strings.HasPrefix(word, "#") }); i >= 0 {
		return words[:i]
	}
	return words
}

func (m Machine) expandSSHDIncludes(patterns []string) (files []string) {
	for _, pattern := range patterns {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(filepath.Dir(sshdConfig), pattern)
		}

		found, _ := filepath.Glob(filepath.Join(m.Root, pattern)) // a bad pattern finds nothing
		for _, path := range found {
			files = append(files, filepath.Join("/", strings.TrimPrefix(path, m.Root)))
		}
	}
	return files
}

// overlay returns the settings with those of a Match block in their place.
func (s sshdSettings) overlay(block *sshdBlock) sshdSettings {
	merged := maps.Clone(s)
	maps.Copy(merged, block.settings)
	return merged
}

// isOnlyFor reports whether a Match block can apply only to some users, and to groups that are written as %NAME.
func (b *sshdBlock) isOnlyFor(names []string) bool {
	prefixes := map[string]string{"user": "", "group": "%"}
	for pair := range slices.Chunk(b.criteria, 2) {
		prefix, isOfUsers := prefixes[strings.ToLower(pair[0])]
		if !isOfUsers || len(pair) < 2 {
			continue
		}

		isOther := func(pattern string) bool { return !slices.Contains(names, prefix+pattern) }
		if !slices.ContainsFunc(strings.Split(pair[1], ","), isOther) {
			return true
		}
	}
	return false
}
