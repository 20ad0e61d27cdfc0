package main

import "strongroom.internal/appliance/internal/release"

const sourceVersion = release.Version
