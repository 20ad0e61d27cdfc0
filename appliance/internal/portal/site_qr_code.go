package portal

import (
	"fmt"
	"strings"

	"rsc.io/qr"
)

// qrCode is the data of the template "qr".
type qrCode struct {
	Label   string // for screen readers
	Size    int    // in squares
	Squares string // the black ones, as the data of an SVG path
}

// quietZone is the white margin of a QR code, in squares.
const quietZone = 4

func drawQRCode(content, label string) (qrCode, error) {
	code, err := qr.Encode(content, qr.L)
	if err != nil {
		return qrCode{}, err
	}
	var path strings.Builder
	for y := range code.Size {
		for x := range code.Size {
			if code.Black(x, y) {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+quietZone, y+quietZone)
			}
		}
	}
	return qrCode{Label: label, Size: code.Size + 2*quietZone, Squares: path.String()}, nil
}
