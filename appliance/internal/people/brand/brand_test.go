package brand

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestContrastIsThatOfWCAG(t *testing.T) {
	for c, want := range map[colour]float64{black: 21, white: 1, {0x76, 0x76, 0x76}: 4.54, {255, 0, 0}: 4} {
		if got := measureContrast(c, white); math.Abs(got-want) > 0.01 {
			t.Errorf("%v on white has the contrast %.2f; want %.2f", c, got, want)
		}
	}
}

func TestEachAccentColourIsReadable(t *testing.T) {
	for i := range 16 * 16 * 16 {
		chosen := colour{byte(i>>8) * 17, byte(i>>4&15) * 17, byte(i&15) * 17}
		light, dark := derivePalettes(chosen)

		pairs := [][2]colour{
			{light.accent, white},
			{light.accent, darkestLightBackground},
			{dark.accent, black},
			{dark.accent, lightestDarkBackground},
		}
		for _, p := range []palette{light, dark} {
			pairs = append(pairs, [2]colour{p.onAccent, p.accent}, [2]colour{p.accent, p.soft}, [2]colour{white, p.fill})
		}
		for _, pair := range pairs {
			if measureContrast(pair[0], pair[1]) < minContrast {
				t.Fatalf("the accent %v gives %v on %v", chosen, pair[0], pair[1])
			}
		}
	}
}

func TestReadableAccentColourStaysAsItIs(t *testing.T) {
	if style := string(Brand{Accent: "#8B1E3F"}.Style()); !strings.HasPrefix(style, ":root { --accent: #8b1e3f;") {
		t.Errorf("the style is %s", style)
	}
}

func TestMalformedAccentColourIsRefused(t *testing.T) {
	for _, text := range []string{"red", "0b5fcc", "#abc", "#0b5fcc00", "#0b5fcg", "#0b5fcc; color: red"} {
		b := Brand{Accent: text}
		if got := fmt.Sprint(b.Problems()); !strings.Contains(got, "accent_colour: must be") || b.Style() != nil {
			t.Errorf("%q has the problems %s, and the style %q", text, got, b.Style())
		}
	}
}
