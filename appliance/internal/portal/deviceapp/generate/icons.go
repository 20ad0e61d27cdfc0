package main

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"math"
)

// drawIcons returns PNG files by name. They fill their squares, because phones cut out a shape of their own.
func drawIcons() (map[string][]byte, error) {
	blue := color.RGBA{0x0b, 0x5f, 0xcc, 0xff}
	files := map[string][]byte{}
	for name, icon := range map[string]image.Image{
		"icon-180.png": drawPadlock(180, blue), // iOS
		"icon-192.png": drawPadlock(192, blue),
		"icon-512.png": drawPadlock(512, blue),
		"badge.png":    drawPadlock(96, color.RGBA{}), // Android's status bar takes only the outline
	} {
		var file bytes.Buffer
		if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&file, icon); err != nil {
			return nil, err
		}
		files[name] = file.Bytes()
	}
	return files, nil
}

// drawPadlock draws the portal's padlock in white.
func drawPadlock(size int, background color.RGBA) image.Image {
	const shades = 15 // of the edge
	var palette color.Palette
	for shade := range shades + 1 {
		lighten := func(channel uint8) uint8 { return channel + uint8(int(0xff-channel)*shade/shades) }
		palette = append(palette, color.RGBA{lighten(background.R), lighten(background.G), lighten(background.B), lighten(background.A)})
	}
	icon := image.NewPaletted(image.Rect(0, 0, size, size), palette)
	pixel := 48 / float64(size)
	for y := range size {
		for x := range size {
			distance := measureDistanceToPadlock((float64(x)+0.5)*pixel, (float64(y)+0.5)*pixel)
			coverage := min(max(0.5-distance/pixel, 0), 1)
			icon.SetColorIndex(x, y, uint8(math.Round(coverage*shades)))
		}
	}
	return icon
}

// measureDistanceToPadlock returns the distance from a point to the padlock's outline, negative inside it.
// The padlock is that of appliance/internal/people/web/icon.svg, in a square of 48.
func measureDistanceToPadlock(x, y float64) float64 {
	x = math.Abs(x - 24)
	const corner = 3.5
	body := math.Hypot(max(x-11+corner, 0), max(math.Abs(y-29.5)-7.5+corner, 0)) - corner
	if y > 24 {
		return body
	}
	shackle := math.Abs(math.Hypot(x, max(18-y, 0))-8) - 1.6
	return min(body, shackle)
}
