package brand

import (
	"encoding/hex"
	"fmt"
	"math"
	"strings"
)

// colour is red, green and blue in sRGB.
type colour [3]byte

var (
	black = colour{0, 0, 0}
	white = colour{255, 255, 255}

	// The least favourable backgrounds on which the style sheets put text in the accent colour.
	darkestLightBackground = colour{0xeb, 0xeb, 0xf0}
	lightestDarkBackground = colour{0x3a, 0x3a, 0x3e}
)

// minContrast is what WCAG 2.2 AA demands for text.
const minContrast = 4.5

// palette has the shades of the accent colour in one colour scheme.
type palette struct {
	accent   colour // of links, focus rings and main buttons
	onAccent colour // of text on accent
	soft     colour // a background for accent
	fill     colour // a background for white text
}

// Style returns the CSS that follows a site's own style sheet. It is empty without an accent colour.
func (b Brand) Style() []byte {
	chosen, ok := parseColour(b.Accent)
	if !ok {
		return nil
	}

	light, dark := derivePalettes(chosen)
	return fmt.Appendf(nil, ":root { %v }\n@media (prefers-color-scheme: dark) { :root { %v } }\n", light, dark)
}

// derivePalettes darkens a colour for light pages, and lightens it for dark ones, just as far as text needs.
func derivePalettes(chosen colour) (light, dark palette) {
	deep := chosen.shiftUntilReadable(black, darkestLightBackground)
	light = palette{accent: deep, onAccent: white, fill: deep}
	light.soft = white.mix(chosen, 0.14).shiftUntilReadable(white, deep)

	pale := chosen.shiftUntilReadable(white, lightestDarkBackground)
	dark = palette{accent: pale, onAccent: black, fill: pale.shiftUntilReadable(black, white)}
	dark.soft = black.mix(pale, 0.25).shiftUntilReadable(black, pale)
	return light, dark
}

func (p palette) String() string {
	return fmt.Sprintf("--accent: %v; --on-accent: %v; --accent-soft: %v; --accent-fill: %v",
		p.accent, p.onAccent, p.soft, p.fill)
}

func parseColour(text string) (_ colour, ok bool) {
	digits, hasMark := strings.CutPrefix(text, "#")
	channels, err := hex.DecodeString(digits)
	if !hasMark || err != nil || len(channels) != len(colour{}) {
		return colour{}, false
	}
	return colour(channels), true
}

func (c colour) String() string { return "#" + hex.EncodeToString(c[:]) }

// shiftUntilReadable mixes in as little of target as gives minContrast with other.
func (c colour) shiftUntilReadable(target, other colour) colour {
	for percent := range 100 {
		shifted := c.mix(target, float64(percent)/100)
		if measureContrast(shifted, other) >= minContrast {
			return shifted
		}
	}
	return target
}

// mix returns c with a share of other, from 0 to 1.
func (c colour) mix(other colour, share float64) colour {
	for i := range c {
		c[i] = byte(math.Round(float64(c[i])*(1-share) + float64(other[i])*share))
	}
	return c
}

// measureContrast returns WCAG's contrast ratio, from 1 to 21.
func measureContrast(x, y colour) float64 {
	a, b := x.measureLuminance(), y.measureLuminance()
	return (max(a, b) + 0.05) / (min(a, b) + 0.05)
}

// measureLuminance returns WCAG's relative luminance.
func (c colour) measureLuminance() (luminance float64) {
	for i, weight := range []float64{0.2126, 0.7152, 0.0722} {
		channel := float64(c[i]) / 255
		if channel <= 0.04045 {
			luminance += weight * channel / 12.92
		} else {
			luminance += weight * math.Pow((channel+0.055)/1.055, 2.4)
		}
	}
	return luminance
}
