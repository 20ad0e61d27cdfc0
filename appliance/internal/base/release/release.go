// Package release has the version of Strongroom.
package release

// Version is the release that this source is. The programs and the package take it from here. After a change, run
// `go test ./tests -run Version`: it names each file that has to repeat the number.
//
// It is a constant, because `-ldflags "-X main.version=..."` only replaces a variable that starts as one.
const Version = "1.12.0"
