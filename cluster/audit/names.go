package audit

// NamesPage is the first line of a page of names. Each further line is a [Name]. All lines are JSON, and end with a line feed.
//
// Names are never in the log. Before a node hands a page out, it logs the page's SHA-256 in an OpReadLog entry. A names file has all
// pages in order, and after each a [NamesProof] line.
type NamesPage struct {
	// Nonce is random. Otherwise, the hash in the log would confirm a guessed name after its erasure.
	Nonce   string   `json:"nonce"`
	Tenants []string `json:"tenants"` // that the pages cover together
	After   string   `json:"after"`   // Next of the page before; empty on the first page
	Next    string   `json:"next"`    // empty on the last page
}

// Name says whose account a pseudonym is. Times are Unix milliseconds.
type Name struct {
	Pseudonym string `json:"pseudonym"`
	Tenant    string `json:"tenant"`
	Account   string `json:"account"`
	Login     string `json:"login,omitempty"`   // in the directory
	Created   int64  `json:"created,omitempty"` // 0: it is no account, but somebody has tried the kept name of an erased one
	Left      int64  `json:"left,omitempty"`    // since when it is suspended, if its owner has left
	Erased    int64  `json:"erased,omitempty"`
}

// NamesProof ends a page in a names file.
type NamesProof struct {
	Proof string `json:"proof"` // C2SP tlog-proof of the entry with the page's hash
}
