//go:build cgo

package pkcs11

/*
#cgo LDFLAGS: -ldl
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

// The first members of CK_FUNCTION_LIST (PKCS#11 v2.40, Section 5.2), whose order is the standard's.
typedef unsigned long rv;
typedef unsigned long ulong_t;
typedef struct { ulong_t mechanism; void *parameter; ulong_t length; } mechanism;
typedef struct { ulong_t type; void *value; ulong_t length; } attribute;
typedef struct { unsigned char version[2]; void *functions[68]; } function_list;
enum { LOGIN = 18, SIGN_INIT = 42, SIGN = 43, WRAP_KEY = 60, UNWRAP_KEY = 61 };

typedef rv (*login_function)(ulong_t session, ulong_t user, unsigned char *pin, ulong_t n);
typedef rv (*init_function)(ulong_t session, mechanism *m, ulong_t key);
typedef rv (*sign_function)(ulong_t session, unsigned char *data, ulong_t n, unsigned char *out, ulong_t *out_n);
typedef rv (*wrap_function)(ulong_t session, mechanism *m, ulong_t wrapper, ulong_t key, unsigned char *out, ulong_t *n);
typedef rv (*unwrap_function)(ulong_t session, mechanism *m, ulong_t wrapper, unsigned char *blob, ulong_t n,
	attribute *template, ulong_t count, ulong_t *key);

// What a Ctx of miekg/pkcs11 points to.
typedef struct { void *library; function_list *list; } context;

// load_error returns why the dynamic linker refuses a library, or NULL. The caller frees it. It is one function, because
// dlerror belongs to a thread.
static char *load_error(const char *path) {
	void *library = dlopen(path, RTLD_NOW);
	if (library == NULL) return strdup(dlerror());
	dlclose(library);
	return NULL;
}

// macs signs count messages of size bytes each, one after the other, into out, mac_size bytes each.
static rv macs(function_list *list, ulong_t session, ulong_t key, ulong_t mech,
		unsigned char *messages, ulong_t count, ulong_t size, unsigned char *out, ulong_t mac_size) {
	init_function init = (init_function)list->functions[SIGN_INIT];
	sign_function sign = (sign_function)list->functions[SIGN];
	mechanism m = { mech, NULL, 0 };
	for (ulong_t i = 0; i < count; i++) {
		rv r = init(session, &m, key);
		if (r != 0) return r;
		ulong_t n = mac_size;
		r = sign(session, messages + i * size, size, out + i * mac_size, &n);
		if (r != 0) return r;
		int written = 0; // out is zero before, and a module can say "done" and do nothing: then 000000 would be right
		for (ulong_t j = 0; j < mac_size; j++) written |= out[i * mac_size + j];
		if (n != mac_size || !written) return 0x30; // CKR_DEVICE_ERROR
	}
	return 0;
}

static rv sign(function_list *list, ulong_t session, ulong_t key, ulong_t mech, unsigned char *data, ulong_t size,
		unsigned char *out, ulong_t *n) {
	mechanism m = { mech, NULL, 0 };
	rv r = ((init_function)list->functions[SIGN_INIT])(session, &m, key);
	return r != 0 ? r : ((sign_function)list->functions[SIGN])(session, data, size, out, n);
}

static rv login(function_list *list, ulong_t session, ulong_t user, unsigned char *pin, ulong_t n) {
	return ((login_function)list->functions[LOGIN])(session, user, pin, n);
}

static rv wrap(function_list *list, ulong_t session, ulong_t mech, ulong_t wrapper, ulong_t key,
		unsigned char *out, ulong_t *n) {
	mechanism m = { mech, NULL, 0 };
	return ((wrap_function)list->functions[WRAP_KEY])(session, &m, wrapper, key, out, n);
}

// unwrap takes count attributes as words: each has its type, its length in bytes, and its value in whole words.
static rv unwrap(function_list *list, ulong_t session, ulong_t mech, ulong_t wrapper, unsigned char *blob, ulong_t n,
		ulong_t *words, ulong_t count, ulong_t *key) {
	mechanism m = { mech, NULL, 0 };
	attribute template[count];
	for (ulong_t i = 0; i < count; i++) {
		template[i] = (attribute){ words[0], words + 2, words[1] };
		words += 2 + (words[1] + sizeof *words - 1) / sizeof *words;
	}
	return ((unwrap_function)list->functions[UNWRAP_KEY])(session, &m, wrapper, blob, n, template, count, key);
}
*/
import "C"

import (
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/internal/activity"
)

// shim calls the vendor's library directly, for the few operations where miekg/pkcs11 is unsuitable. It is the hot path
// of a verification: it unseals a seed, or computes several MACs, in one crossing from Go to C. It gives a PIN to the
// library without making copies of it that can't be wiped. And it signs and wraps without asking for the size before.
// Everything else goes through miekg/pkcs11.
type shim struct {
	library unsafe.Pointer
	list    *C.function_list
	meter   *activity.Meter
}

// openShim takes the list of functions from ctx, which doesn't export it. Asking the library again won't do: p11-kit
// gives a new list each time, and only that of ctx is initialised.
func openShim(path string, ctx *cryptoki) (*shim, error) {
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))
	s := &shim{library: C.dlopen(name, C.RTLD_NOW), meter: &ctx.meter}
	if s.library == nil {
		return nil, explainLoadFailure(path)
	}
	theirs := *(**C.context)(unsafe.Pointer(ctx.binding))
	if s.list = theirs.list; theirs.library != s.library || s.list == nil { // the first would be a change in miekg/pkcs11
		s.close()
		return nil, errors.New("loading the PKCS#11 module: it gives no list of functions")
	}
	return s, nil
}

// explainLoadFailure returns the error for a library that didn't load.
func explainLoadFailure(path string) error {
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))
	reason := C.load_error(name)
	defer C.free(unsafe.Pointer(reason))

	if reason == nil {
		return fmt.Errorf("loading the PKCS#11 module: %s is not a PKCS#11 library", path)
	}
	return fmt.Errorf("loading the PKCS#11 module %s: the dynamic linker says: %s", path, C.GoString(reason))
}

func (s *shim) close() { C.dlclose(s.library) }

// login logs a user in and destroys the PIN.
func (s *shim) login(session pkcs11.SessionHandle, user uint, pin *hsm.Secret) error {
	defer pin.Destroy()
	b := pin.Reveal()
	if len(b) == 0 {
		return pkcs11.Error(pkcs11.CKR_PIN_INCORRECT)
	}
	defer s.meter.Begin(activity.Lengthy).End()
	r := C.login(s.list, C.ulong_t(session), C.ulong_t(user), (*C.uchar)(unsafe.Pointer(&b[0])), C.ulong_t(len(b)))
	if r != 0 {
		return pkcs11.Error(r)
	}
	return nil
}

// macs computes a MAC of each message. All messages have the length of the first.
func (s *shim) macs(session, key, mechanism uint, messages [][]byte, size int) ([][]byte, error) {
	if len(messages) == 0 {
		return nil, nil
	}
	length := len(messages[0])
	in := make([]byte, 0, len(messages)*length+1)
	for _, m := range messages {
		if len(m) != length {
			return nil, errors.New("computing MACs: the messages differ in length")
		}
		in = append(in, m...)
	}
	in = in[:cap(in)] // never empty, so that its address may be taken

	out := make([]byte, len(messages)*size)
	defer s.meter.Begin(activity.Ordinary).End()
	r := C.macs(s.list, C.ulong_t(session), C.ulong_t(key), C.ulong_t(mechanism),
		(*C.uchar)(unsafe.Pointer(&in[0])), C.ulong_t(len(messages)), C.ulong_t(length),
		(*C.uchar)(unsafe.Pointer(&out[0])), C.ulong_t(size))
	if r != 0 {
		return nil, pkcs11.Error(r)
	}
	result := make([][]byte, len(messages))
	for i := range result {
		result[i] = out[i*size : (i+1)*size : (i+1)*size]
	}
	return result, nil
}

// maxSignature is what a signature of RSA-2048 takes, in bytes. Those of P-256 and Ed25519 take 64.
const maxSignature = 256

func (s *shim) sign(session, key, mechanism uint, data []byte) ([]byte, error) {
	in, out := append(slices.Clip(data), 0), make([]byte, maxSignature) // never empty, so that its address may be taken
	n := C.ulong_t(len(out))
	defer s.meter.Begin(activity.Ordinary).End()
	r := C.sign(s.list, C.ulong_t(session), C.ulong_t(key), C.ulong_t(mechanism), (*C.uchar)(unsafe.Pointer(&in[0])), C.ulong_t(len(data)),
		(*C.uchar)(unsafe.Pointer(&out[0])), &n)
	if r != 0 {
		return nil, pkcs11.Error(r)
	}
	return out[:n:n], nil
}

// maxWrapped is the most, in bytes, that RFC 5649 makes of our keys: a P-256 key takes 150.
const maxWrapped = 1024

// wrap wraps a key, with a mechanism that has no parameters. It passes a large buffer instead of asking for the size
// first, because NSS reports a size that is too small.
func (s *shim) wrap(session, mechanism, wrapper, key uint) ([]byte, error) {
	out := make([]byte, maxWrapped)
	n := C.ulong_t(len(out))
	defer s.meter.Begin(activity.Ordinary).End()
	r := C.wrap(s.list, C.ulong_t(session), C.ulong_t(mechanism), C.ulong_t(wrapper), C.ulong_t(key),
		(*C.uchar)(unsafe.Pointer(&out[0])), &n)
	if r != 0 {
		return nil, pkcs11.Error(r)
	}
	return out[:n:n], nil
}

// unwrap unwraps a key, with a mechanism that has no parameters. Neither the blob nor the template may be empty.
func (s *shim) unwrap(session, mechanism, wrapper uint, blob []byte, template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	words := make([]C.ulong_t, 0, 3*len(template))
	for _, a := range template {
		words = append(words, C.ulong_t(a.Type), C.ulong_t(len(a.Value)))
		for part := range slices.Chunk(a.Value, C.sizeof_ulong_t) {
			var word C.ulong_t
			copy((*[C.sizeof_ulong_t]byte)(unsafe.Pointer(&word))[:], part)
			words = append(words, word)
		}
	}
	var key C.ulong_t
	defer s.meter.Begin(activity.Ordinary).End()
	r := C.unwrap(s.list, C.ulong_t(session), C.ulong_t(mechanism), C.ulong_t(wrapper),
		(*C.uchar)(unsafe.Pointer(&blob[0])), C.ulong_t(len(blob)), &words[0], C.ulong_t(len(template)), &key)
	if r != 0 {
		return 0, pkcs11.Error(r)
	}
	return pkcs11.ObjectHandle(key), nil
}
