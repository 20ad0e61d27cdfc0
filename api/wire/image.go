package wire

// Image is an update for nodes that boot the appliance's image.
type Image struct {
	// The time of its build, in UTC.
	Version string `json:"version" maxLength:"15" example:"20270131.093000"`
	// The URL of the folder with its files.
	Folder string `json:"folder" maxLength:"519" example:"https://files.example/strongroom"`
	// The hash of strongroom_VERSION.efi, in hexadecimal digits.
	KernelSHA256 string `json:"kernel_sha256" maxLength:"64"`
	// The hash of strongroom_VERSION.root, in hexadecimal digits.
	RootSHA256 string `json:"root_sha256" maxLength:"64"`
}

// ImageStatus says which image a node runs, and which one it should run.
type ImageStatus struct {
	// The version that the answering node has booted. Absent if it runs the package.
	Running string `json:"running,omitzero"`
	// The update that operators have approved. Absent if there is none.
	Approved *Image `json:"approved,omitzero"`
}
