package connect

import (
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/people/brand"
)

// brandSettings are those of each connector that shows pages.
type brandSettings struct {
	// The logo, which is shown on white instead of the company's name. Limits: SVG, PNG, JPEG or WebP of up to 256 KiB.
	LogoFile string `toml:"logo_file" path:""`
	// The colour of buttons and links. Pages darken or lighten it as far as readable text needs. Default: blue.
	// Limits: `#` and six hexadecimal digits.
	AccentColour string `toml:"accent_colour" example:"\"#8b1e3f\""`
}

// readBrand reads the logo. The caller reports the Problems of the result.
func (s brandSettings) readBrand(report config.Report) brand.Brand {
	b := brand.Brand{Accent: s.AccentColour}
	if s.LogoFile == "" {
		return b
	}

	var err error
	b.Logo, err = textfile.ReadBytes(s.LogoFile, textfile.Small)
	if err != nil {
		report.Addf("logo_file: %w", err)
	}
	return b
}
