// Package deviceapp serves the web app that makes a phone a trusted device: its files, and the calls that it makes.
//
// The app is in static: plain modules that need no build. It follows api/device/README.md. main.js lists its screens, and
// texts.json has all that people read.
//
// # Calls
//
// Each call is a POST of JSON to /key/api/NAME. A refusal is {"problem": NAME}, and texts.json has its words as "problem.NAME".
// A call proves one of three things:
//
//   - Nothing, or an invitation or a pass, for a device that is not set up yet. See Handle.
//   - The device's token, which only reads. An open app uses it to wait for requests while its key is locked. See token.go.
//   - A signature of the device's key over the whole call. Every change needs one. See HandleSigned.
//
// The portal stores nothing about an app. It checks each token and signature against the account as the cluster has it.
package deviceapp

//go:generate go run ./generate
