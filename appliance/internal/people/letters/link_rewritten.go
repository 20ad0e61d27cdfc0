package letters

import (
	"encoding/base64"
	"net/url"
	"strings"

	"strongroom.internal/cluster/text"
)

// Mail filters replace a link with one of their own, which has the original in it.
// ../../portal/deviceapp/static/rewritten-link.js reads the same forms.

// maxRewrites is the number of filters that a mail may have passed.
const maxRewrites = 4

var (
	// Safe Links has the original in the parameter url, and the first form of Proofpoint's URL Defense in u.
	parameterPattern = text.NewPattern(`^[^#]*?[?&;](?:url|u)=(https?(?:%3[Aa]|:)[^&#]*)`)
	// The second form writes - for %, and _ for /.
	proofpointV2Pattern = text.NewPattern(`^[^#]*?/v2/url\?u=([^&#]*)`)
	// The third form has stars in the place of some characters, which follow in base64url.
	proofpointV3Pattern = text.NewPattern(`^[^#]*?/v3/__(.+)__;([\w-]*)!`)
	starPattern         = text.NewPattern(`\*\*[\w-]|\*`)
)

// restoreLink undoes what mail filters have done to a link. Any other text stays as it is.
func restoreLink(link string) string {
	for range maxRewrites {
		original := readOriginalLink(link)
		if original == "" {
			break
		}
		if _, fragment, found := strings.Cut(link, "#"); found && !strings.Contains(original, "#") { // the filter has left it outside
			original += "#" + fragment
		}
		link = original
	}
	return link
}

// readOriginalLink is empty for a link that has no other in it.
func readOriginalLink(link string) (original string) {
	if found := parameterPattern.FindStringSubmatch(link); found != nil {
		original, _ = url.PathUnescape(found[1])
	} else if found := proofpointV2Pattern.FindStringSubmatch(link); found != nil {
		original, _ = url.PathUnescape(strings.NewReplacer("-", "%", "_", "/").Replace(found[1]))
	} else if found := proofpointV3Pattern.FindStringSubmatch(link); found != nil {
		replaced, _ := base64.RawURLEncoding.DecodeString(found[2])
		original = replaceStars(found[1], []rune(string(replaced)))
	}
	return original
}

// replaceStars puts one character in the place of *, two in that of **A, three in that of **B, and so on.
func replaceStars(text string, characters []rune) string {
	const runLengths = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	return starPattern.ReplaceAllStringFunc(text, func(stars string) string {
		count := 1
		if stars != "*" {
			count = strings.IndexByte(runLengths, stars[2]) + 2
		}
		count = min(count, len(characters))
		run := string(characters[:count])
		characters = characters[count:]
		return run
	})
}
