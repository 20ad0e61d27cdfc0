package wire

// Proof describes the proof that has finished a sign-in. If you open a session for it, keep credential and generation. The proof
// counts while the account lists that credential as active, with the same generation. Once it doesn't, it never counts again.
type Proof struct {
	// The credential that was used. For a code that was sent, it is the phone or the device that got it.
	Credential string `json:"credential" example:"c4tq7m2zyh5wn8kd"`
	// The generation that the credential had.
	Generation string `json:"generation,omitzero" example:"5f1b7c0de2a94c3880d6b1a7e49f2c35"`
	// The purpose of the sign-in. If the id of a sign-in has passed through other hands, check that this is the purpose that you began.
	Purpose string `json:"purpose" enum:"device,browser,change,password_reset,legacy"`
	// How the code reached the phone. Absent for other methods.
	Channel string `json:"channel,omitzero" enum:"text,voice"`
}
