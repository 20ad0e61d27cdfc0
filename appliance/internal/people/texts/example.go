package texts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const exampleIntroduction = `# Texts for the language %[1]s. Save this file as %[1]s.toml in the folder that texts_dir names. portal.md explains it.
# Keep each {placeholder}, and the [square brackets] around what is bold or a link. A text has up to %d bytes, and is never HTML.
`

// Example returns a file to start from. For a built-in language each line is a comment, so that a company's file has only its changes,
// and a new release can improve the rest. For another language it has the English texts.
func Example(tag string) ([]byte, error) {
	if err := CheckTag(tag); err != nil {
		return nil, err
	}
	example := fmt.Appendf(nil, exampleIntroduction, tag, maxText)
	file, isBuiltIn := builtIn()[baseOf(tag)]
	lineStart, advice := "# ", "# To change a text, remove the # before it.\n\n"
	if !isBuiltIn {
		file, lineStart = builtIn()[english], ""
		advice = "# Translate each text, or delete its line: then people read it in the default language.\n\n"
	}
	example = append(example, advice...)
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	for _, id := range slices.Sorted(maps.Keys(file)) {
		example = fmt.Appendf(example, "%s\"%s\" = \"%s\"\n", lineStart, id, escape(file[id]))
	}
	return example, nil
}
