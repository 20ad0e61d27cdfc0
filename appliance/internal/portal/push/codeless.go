package push

import "strongroom.internal/api/wire"

// CodelessKind is the kind of device in a sign-in for which no page takes a trusted device's code, such as one that only carries a
// passkey's challenge. No app rings for it, or lists it. Otherwise, people would learn to allow what they don't understand.
const CodelessKind = "browser-without-code"

// IsCodeless reports whether the device of a sign-in has CodelessKind. The device can be nil.
func IsCodeless(device *wire.Device) bool { return device != nil && device.Kind == CodelessKind }
