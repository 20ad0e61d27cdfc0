package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	// worldSize is the width and the height of the Mercator projection. static/map.js has the same number.
	worldSize = 8192
	// tolerance is how far a drawn line may be from the true one. The app shows a unit as about half a pixel.
	tolerance = 1.5
	// northOfAntarctica is a latitude below which nothing is drawn.
	northOfAntarctica = -58
)

// topology is the part of a TopoJSON file that the map needs. Its lines are lists of arcs, and a negative index is a reversed arc.
type topology struct {
	Transform struct{ Scale, Translate [2]float64 }
	Arcs      [][][2]float64 // each point relative to the one before
	Objects   struct {
		Land struct{ Geometries []struct{ Arcs [][][]int } } // polygons of rings of arcs
	}
}

type point struct{ x, y float64 }

// drawMap returns an SVG file with the paths "land" and "borders", each on a line of its own.
func drawMap(a atlas) ([]byte, error) {
	var t topology
	if err := json.Unmarshal(a.topology, &t); err != nil {
		return nil, err
	}
	var land, borders strings.Builder
	isCoast := map[int]bool{}
	for _, geometry := range t.Objects.Land.Geometries {
		for _, ring := range slices.Concat(geometry.Arcs...) {
			var coast []point
			for _, index := range ring {
				isCoast[max(index, ^index)] = true
				coast = append(coast, t.decodeArc(index)...)
			}
			land.WriteString(drawLine(coast))
		}
	}
	for index := range t.Arcs {
		if !isCoast[index] {
			borders.WriteString(drawLine(t.decodeArc(index)))
		}
	}
	var svg bytes.Buffer
	fmt.Fprintf(&svg, "<!-- Generated from npm's %s, which has Natural Earth's data (public domain).\n\n%s-->\n", atlasPackage, a.licence)
	fmt.Fprintf(&svg, "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %[1]d\">\n", worldSize)
	fmt.Fprintf(&svg, "<path id=\"land\" d=\"%s\"/>\n", &land)
	fmt.Fprintf(&svg, "<path id=\"borders\" fill=\"none\" stroke=\"#fff\" d=\"%s\"/>\n</svg>\n", &borders)
	return svg.Bytes(), nil
}

// decodeArc returns longitudes and latitudes.
func (t topology) decodeArc(index int) (arc []point) {
	var x, y float64
	for _, step := range t.Arcs[max(index, ^index)] {
		x, y = x+step[0], y+step[1]
		arc = append(arc, point{x*t.Transform.Scale[0] + t.Transform.Translate[0], y*t.Transform.Scale[1] + t.Transform.Translate[1]})
	}
	if index < 0 {
		slices.Reverse(arc)
	}
	return arc
}

// drawLine returns a line of longitudes and latitudes as path data. An island that is too small to see becomes a speck.
func drawLine(degrees []point) string {
	if degrees[0].y < northOfAntarctica {
		return ""
	}
	line := project(degrees)
	simple := simplify(line, tolerance)
	if isRing := line[0] == line[len(line)-1]; isRing && len(simple) < 4 {
		return fmt.Sprintf("M%.0f %.0fl2 0 0 2-2 0", line[0].x, line[0].y)
	}
	path := fmt.Sprintf("M%.0f %.0fl", math.Round(simple[0].x), math.Round(simple[0].y))
	for i := 1; i < len(simple); i++ {
		path += fmt.Sprintf(" %d %d", int(math.Round(simple[i].x)-math.Round(simple[i-1].x)), int(math.Round(simple[i].y)-math.Round(simple[i-1].y)))
	}
	return strings.NewReplacer("l ", "l", " -", "-").Replace(path)
}

// project applies Mercator's projection. A line that crosses the 180th meridian goes on beyond the edge of the map.
func project(degrees []point) (line []point) {
	longitude := degrees[0].x
	for _, p := range degrees {
		longitude = p.x + 360*math.Round((longitude-p.x)/360)
		north := math.Asinh(math.Tan(p.y*math.Pi/180)) / (2 * math.Pi)
		line = append(line, point{(longitude/360 + 0.5) * worldSize, (0.5 - north) * worldSize})
	}
	return line
}

// simplify is the algorithm of Ramer, Douglas and Peucker.
func simplify(line []point, tolerance float64) []point {
	first, last := line[0], line[len(line)-1]
	farthest, greatest := 0, tolerance
	for i, p := range line {
		if distance := measureDistance(p, first, last); distance > greatest {
			farthest, greatest = i, distance
		}
	}
	if farthest == 0 {
		return []point{first, last}
	}
	return slices.Concat(simplify(line[:farthest+1], tolerance), simplify(line[farthest:], tolerance)[1:])
}

// measureDistance is that of p from the straight line through a and b, or from a if both are the same.
func measureDistance(p, a, b point) float64 {
	length := math.Hypot(b.x-a.x, b.y-a.y)
	if length == 0 {
		return math.Hypot(p.x-a.x, p.y-a.y)
	}
	return math.Abs((b.x-a.x)*(a.y-p.y)-(a.x-p.x)*(b.y-a.y)) / length
}
