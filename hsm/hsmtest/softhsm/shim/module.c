// This PKCS#11 module wraps SoftHSM. It behaves like the modules of vendors, and fails when it is told to.
//
// STRONGROOM_PROFILE names a profile of profiles.h. STRONGROOM_FAULT names a file. While the file has one of these
// words, the module has that fault:
//
//   removed   Calls return CKR_DEVICE_REMOVED, until the word is gone and the library is initialised again.
//   locked    The login has ended, and the PIN is locked.
//   slow      Each call takes 60 ms longer.
//   hanging   Calls never return. Those that have begun don't return afterwards either.
//   macs      MACs are wrong.
//   blobs     Wrapped keys are damaged.
//   idle      MACs, wrapping and destroying succeed, and do nothing.
//
// failures.h has the faults "failing", "expiring" and "expired".
// STRONGROOM_CALLS names a file that grows by one byte for each call that reaches the device.
// STRONGROOM_WRONG_PINS names a file that grows by one byte for each login with a wrong PIN.
// STRONGROOM_DELAY is the time that each of these calls takes longer, in microseconds.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>
#include "pkcs11go.h"
#include "profiles.h"

#define REAL "/usr/lib/softhsm/libsofthsm2.so"
#define MOST 64

static CK_FUNCTION_LIST_PTR real;
static CK_FUNCTION_LIST ours;
static const struct profile *profile = profiles;
static const char *control, *calls, *wrong_pins;
static int delay;
static atomic_int removed;
static atomic_int has_made_token_key; // since C_Initialize
#define MOST_SLOTS 1024
static struct {
	atomic_ulong slot_plus_one; // 0: the place is free
	atomic_ulong count;
} sessions[MOST_SLOTS];
static atomic_ulong searchers[256]; // the last sessions that have searched, by their handle

// A stamp says which process has created an object, and when. It is in the object's CKA_SUBJECT.
struct stamp { long long process, nanoseconds; };
static struct stamp initialised;
static int single_process;

static struct stamp now(void) {
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (struct stamp){getpid(), t.tv_sec * 1000000000LL + t.tv_nsec};
}

// fault is the first letter of the word in the file, or 0.
static char fault(void) {
	char word = 0;
	int file = control == NULL ? -1 : open(control, O_RDONLY | O_CLOEXEC);
	if (file < 0) return 0;
	if (read(file, &word, 1) != 1) word = 0;
	close(file);
	return word;
}

// count_in appends a byte to a file, if there is one. It returns 0 if that fails.
static int count_in(const char *path) {
	int file = path == NULL ? -1 : open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	return file < 0 || (write(file, ".", 1) == 1 && close(file) == 0);
}

// enter is what happens before each call that reaches the device.
static CK_RV enter(void) {
	if (!count_in(calls)) return CKR_HOST_MEMORY;
	if (delay > 0) usleep(delay);
	switch (fault()) {
	case 'r': removed = 1; break;
	case 's': usleep(60000); break;
	case 'h': for (;;) pause();
	}
	return removed ? CKR_DEVICE_REMOVED : CKR_OK;
}

static CK_RV use(void) {
	CK_RV r = enter();
	return r == CKR_OK && fault() == 'l' ? CKR_USER_NOT_LOGGED_IN : r;
}

static CK_ATTRIBUTE *attribute(CK_ATTRIBUTE *list, CK_ULONG n, CK_ATTRIBUTE_TYPE type) {
	for (CK_ULONG i = 0; i < n; i++)
		if (list[i].type == type) return &list[i];
	return NULL;
}

static CK_ULONG number(CK_ATTRIBUTE *list, CK_ULONG n, CK_ATTRIBUTE_TYPE type) {
	CK_ATTRIBUTE *a = attribute(list, n, type);
	return a == NULL ? CK_UNAVAILABLE_INFORMATION : *(CK_ULONG *)a->pValue;
}

static int on_token(CK_ATTRIBUTE *list, CK_ULONG n) {
	CK_ATTRIBUTE *token = attribute(list, n, CKA_TOKEN);
	return token != NULL && *(CK_BBOOL *)token->pValue;
}

// without copies a template, but for one attribute.
static CK_ULONG without(CK_ATTRIBUTE *out, CK_ATTRIBUTE *list, CK_ULONG n, CK_ATTRIBUTE_TYPE type) {
	CK_ULONG kept = 0;
	for (CK_ULONG i = 0; i < n; i++)
		if (list[i].type != type) out[kept++] = list[i];
	return kept;
}

// count counts objects, up to most.
static CK_ULONG count(CK_SESSION_HANDLE session, CK_ATTRIBUTE *list, CK_ULONG n, CK_ULONG most) {
	CK_OBJECT_HANDLE found;
	CK_ULONG all = 0, more = 0;
	if (real->C_FindObjectsInit(session, list, n) != CKR_OK) return 0;
	while (all < most && real->C_FindObjects(session, &found, 1, &more) == CKR_OK && more > 0) all++;
	real->C_FindObjectsFinal(session);
	return all;
}

// make is what happens before a key is made.
static CK_RV make(CK_SESSION_HANDLE session, CK_OBJECT_CLASS class, CK_ATTRIBUTE *list, CK_ULONG n) {
	CK_RV r = use();
	if (r != CKR_OK) return r;
	for (int i = 0; i < 6 && profile->refused[i].type != 0; i++) {
		CK_ATTRIBUTE *a = attribute(list, n, profile->refused[i].type);
		if (a != NULL && profile->refused[i].value == ANY) return CKR_ATTRIBUTE_TYPE_INVALID;
		if (a != NULL && profile->refused[i].value == *(CK_BBOOL *)a->pValue) return CKR_ATTRIBUTE_VALUE_INVALID;
	}
	if (profile->objects > 0 && count(session, NULL, 0, profile->objects) >= profile->objects)
		return profile->full != 0 ? profile->full : CKR_DEVICE_MEMORY;
	if (on_token(list, n)) has_made_token_key = 1;
	if (profile->ways & NO_TOKEN_KEYS && on_token(list, n)) return CKR_TOKEN_WRITE_PROTECTED;
	CK_ATTRIBUTE *token = attribute(list, n, CKA_TOKEN), *id = attribute(list, n, CKA_ID);
	if (!(profile->ways & ONE_KEY_PER_ID) || !on_token(list, n) || id == NULL) return CKR_OK;
	CK_ATTRIBUTE same[] = {*token, *id, {CKA_CLASS, &class, sizeof class}};
	return count(session, same, 3, 1) > 0 ? CKR_ATTRIBUTE_VALUE_INVALID : CKR_OK;
}

// hmac is the mechanism that makes a key of this type; 0: it is no HMAC key.
static CK_MECHANISM_TYPE hmac(CK_KEY_TYPE type) {
	switch (type) {
	case CKK_SHA_1_HMAC: return profile->hmac[0];
	case CKK_SHA256_HMAC: return profile->hmac[1];
	case CKK_SHA512_HMAC: return profile->hmac[2];
	}
	return 0;
}

// generic says whether a template asks for a generic secret where HMAC keys have other types.
static int generic(CK_ATTRIBUTE *list, CK_ULONG n) {
	return profile->hmac[0] != 0 && number(list, n, CKA_KEY_TYPE) == CKK_GENERIC_SECRET;
}

// A template_copy has room for a template, its unwrap template, and the mechanisms that each of the two allows.
typedef struct { CK_ATTRIBUTE list[MOST]; CK_MECHANISM_TYPE allowed[MOST]; } template_copy[2];

// renumber_limits copies a template, and adds SoftHSM's number of RFC 5649 to CKA_ALLOWED_MECHANISMS.
static CK_ATTRIBUTE *renumber_limits(template_copy copy, int depth, CK_ATTRIBUTE *list, CK_ULONG n) {
	list = memcpy(copy[depth].list, list, n * sizeof *list);

	CK_ATTRIBUTE *limit = attribute(list, n, CKA_ALLOWED_MECHANISMS), *inner = attribute(list, n, CKA_UNWRAP_TEMPLATE);
	if (limit != NULL) {
		CK_MECHANISM_TYPE *allowed = limit->pValue = memcpy(copy[depth].allowed, limit->pValue, limit->ulValueLen);
		CK_ULONG last = limit->ulValueLen / sizeof *allowed - 1;
		if (allowed[last] == profile->kwp && profile->kwp != KWP_SOFTHSM) { // Strongroom sorts the list
			allowed[last + 1] = KWP_SOFTHSM;
			limit->ulValueLen += sizeof *allowed;
		}
	}
	if (inner != NULL && depth == 0)
		inner->pValue = renumber_limits(copy, 1, inner->pValue, inner->ulValueLen / sizeof *list);
	return list;
}

static CK_RV generate_key(CK_SESSION_HANDLE session, CK_MECHANISM_PTR m, CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR key) {
	CK_MECHANISM secret = {CKM_GENERIC_SECRET_KEY_GEN, NULL, 0};
	CK_ATTRIBUTE typeless[MOST];
	template_copy copy;
	list = renumber_limits(copy, 0, list, n);
	CK_RV r = make(session, CKO_SECRET_KEY, list, n);
	if (r != CKR_OK) return r;
	int is_cipher = m->mechanism == CKM_AES_KEY_GEN || m->mechanism == CKM_DES_KEY_GEN || m->mechanism == CKM_DES3_KEY_GEN;
	if (is_cipher || profile->hmac[0] == 0) return real->C_GenerateKey(session, m, list, n, key);
	if (hmac(number(list, n, CKA_KEY_TYPE)) != m->mechanism) return CKR_TEMPLATE_INCONSISTENT;
	return real->C_GenerateKey(session, &secret, typeless, without(typeless, list, n, CKA_KEY_TYPE), key);
}

static CK_RV generate_key_pair(CK_SESSION_HANDLE session, CK_MECHANISM_PTR m, CK_ATTRIBUTE_PTR public, CK_ULONG public_n,
		CK_ATTRIBUTE_PTR private, CK_ULONG private_n, CK_OBJECT_HANDLE_PTR public_key, CK_OBJECT_HANDLE_PTR private_key) {
	if (m->mechanism == 0x1055 && profile->ways & NO_EDDSA) return CKR_MECHANISM_INVALID; // CKM_EC_EDWARDS_KEY_PAIR_GEN
	CK_RV r = make(session, CKO_PRIVATE_KEY, private, private_n);
	if (r != CKR_OK) return r;
	if (profile->ways & SAME_TYPES && number(public, public_n, CKA_KEY_TYPE) != number(private, private_n, CKA_KEY_TYPE))
		return CKR_TEMPLATE_INCONSISTENT;
	CK_ATTRIBUTE unlabelled_public[MOST], unlabelled_private[MOST];
	template_copy copy;
	private = renumber_limits(copy, 0, private, private_n);
	if (profile->ways & NO_LABELS) {
		public_n = without(unlabelled_public, public, public_n, CKA_LABEL);
		private_n = without(unlabelled_private, private, private_n, CKA_LABEL);
		public = unlabelled_public;
		private = unlabelled_private;
	}
	return real->C_GenerateKeyPair(session, m, public, public_n, private, private_n, public_key, private_key);
}

static CK_RV create_object(CK_SESSION_HANDLE session, CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR object) {
	CK_RV r = make(session, number(list, n, CKA_CLASS), list, n);
	if (r != CKR_OK) return r;
	if (profile->ways & NO_CLEAR_KEYS && number(list, n, CKA_CLASS) == CKO_SECRET_KEY) return CKR_TEMPLATE_INCONSISTENT;
	if (generic(list, n)) return CKR_ATTRIBUTE_VALUE_INVALID;
	CK_ATTRIBUTE stamped[MOST];
	struct stamp made = now();
	if (profile->ways & SINGLE_PROCESS && on_token(list, n) && number(list, n, CKA_CLASS) == CKO_PUBLIC_KEY) {
		n = without(stamped, list, n, CKA_SUBJECT);
		stamped[n++] = (CK_ATTRIBUTE){CKA_SUBJECT, &made, sizeof made};
		list = stamped;
	}
	return real->C_CreateObject(session, list, n, object);
}

// find_objects hides the public keys that another process has created since C_Initialize. No process of Strongroom
// looks for other objects of another one.
static CK_RV find_objects(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE_PTR found, CK_ULONG most, CK_ULONG_PTR n) {
	CK_RV r = use();
	searchers[session % 256] = session;
	if (r == CKR_OK && profile->ways & ENDLESS_SEARCH) return *found = 1, *n = 1, CKR_OK;
	if (r == CKR_OK) r = real->C_FindObjects(session, found, profile->ways & SHORT_PAGES ? 1 : most, n);
	if (r != CKR_OK || !single_process) return r;
	CK_ULONG kept = 0;
	for (CK_ULONG i = 0; i < *n; i++) {
		struct stamp made;
		CK_ATTRIBUTE a = {CKA_SUBJECT, &made, sizeof made};
		int stamped = real->C_GetAttributeValue(session, found[i], &a, 1) == CKR_OK && a.ulValueLen == sizeof made;
		if (!stamped || made.process == initialised.process || made.nanoseconds < initialised.nanoseconds) found[kept++] = found[i];
	}
	return *n = kept, CKR_OK;
}

static CK_RV get_attribute_value(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object, CK_ATTRIBUTE_PTR list, CK_ULONG n) {
	CK_RV r = use();
	if (r != CKR_OK) return r;
	if (!(profile->ways & RAW_POINTS) || n != 1 || list->type != CKA_EC_POINT) return real->C_GetAttributeValue(session, object, list, n);
	CK_BYTE der[128];
	CK_ATTRIBUTE point = {CKA_EC_POINT, der, sizeof der};
	if ((r = real->C_GetAttributeValue(session, object, &point, 1)) != CKR_OK) return r;
	list->ulValueLen = point.ulValueLen - 2;
	if (list->pValue != NULL) memcpy(list->pValue, der + 2, list->ulValueLen);
	return CKR_OK;
}

// is says whether a boolean attribute of an object is true.
static int is(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object, CK_ATTRIBUTE_TYPE type) {
	CK_BBOOL value = CK_FALSE;
	CK_ATTRIBUTE a = {type, &value, sizeof value};
	return real->C_GetAttributeValue(session, object, &a, 1) == CKR_OK && value;
}

static int is_private_key(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object) {
	CK_OBJECT_CLASS class = CKO_DATA;
	CK_ATTRIBUTE a = {CKA_CLASS, &class, sizeof class};
	return real->C_GetAttributeValue(session, object, &a, 1) == CKR_OK && class == CKO_PRIVATE_KEY;
}

static CK_RV create_key_with_value(CK_SESSION_HANDLE session, CK_ATTRIBUTE_PTR list, CK_ULONG n,
		CK_BYTE_PTR value, CK_ULONG length, CK_OBJECT_HANDLE_PTR key) {
	CK_ATTRIBUTE made[MOST];
	n = without(made, list, n, CKA_VALUE_LEN);
	made[n] = (CK_ATTRIBUTE){CKA_VALUE, value, length};
	return real->C_CreateObject(session, made, n + 1, key);
}

// allows_mechanism applies a key's CKA_ALLOWED_MECHANISMS.
static int allows_mechanism(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE key, CK_MECHANISM_TYPE m) {
	if (profile->leaks & FORGETS_LIMITS && !has_made_token_key && is(session, key, CKA_TOKEN)) return 1;

	CK_MECHANISM_TYPE allowed[MOST];
	CK_ATTRIBUTE a = {CKA_ALLOWED_MECHANISMS, allowed, sizeof allowed};
	if (real->C_GetAttributeValue(session, key, &a, 1) != CKR_OK) return 1; // SoftHSM will refuse the handle
	for (CK_ULONG i = 0; i < a.ulValueLen / sizeof *allowed; i++)
		if (allowed[i] == m) return 1;
	return a.ulValueLen == 0;
}

// unwrap_blocks unwraps with CBC or ECB, which SoftHSM 2.6 can't. As in a real module, the key needs only CKA_UNWRAP.
// If SoftHSM won't decrypt with it, a key of zeros stands in. The value then differs, but padding is judged alike.
static CK_RV unwrap_blocks(CK_SESSION_HANDLE session, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE wrapper, CK_BYTE_PTR wrapped,
		CK_ULONG size, CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR key) {
	if (!is(session, wrapper, CKA_UNWRAP)) return CKR_KEY_FUNCTION_NOT_PERMITTED;
	if (!allows_mechanism(session, wrapper, m->mechanism)) return CKR_MECHANISM_INVALID;

	CK_RV r = CKR_OK;
	CK_BYTE value[512] = {0};
	CK_OBJECT_HANDLE decrypter = wrapper;
	if (!is(session, wrapper, CKA_DECRYPT)) {
		CK_ULONG class = CKO_SECRET_KEY, type = CKK_AES;
		CK_ATTRIBUTE aes[] = {{CKA_CLASS, &class, sizeof class}, {CKA_KEY_TYPE, &type, sizeof type}};
		r = create_key_with_value(session, aes, 2, value, 32, &decrypter);
	}

	CK_ULONG length = sizeof value;
	if (r == CKR_OK) r = real->C_DecryptInit(session, m, decrypter);
	if (r == CKR_OK) r = real->C_Decrypt(session, wrapped, size, value, &length);
	if (decrypter != wrapper) real->C_DestroyObject(session, decrypter);
	return r == CKR_OK ? create_key_with_value(session, list, n, value, length, key) : r;
}

static int is_kwp(CK_MECHANISM_TYPE m) { return m == KWP_SOFTHSM || m == KWP_V3 || m == KWP_LUNA || m == KWP_CLOUDHSM; }

// accepts_kwp says whether a key works with this number of RFC 5649.
static int accepts_kwp(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE key, CK_MECHANISM_TYPE m) {
	if (m == profile->kwp) return m == KWP_SOFTHSM || allows_mechanism(session, key, m);
	if (m != KWP_SOFTHSM || !(profile->ways & SECOND_KWP)) return 0;

	// A key that is limited to the profile's number has this one only from renumber_limits.
	return allows_mechanism(session, key, KEY_WRAP_PKCS7) || !allows_mechanism(session, key, profile->kwp);
}

static CK_RV wrap_key(CK_SESSION_HANDLE session, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE wrapper, CK_OBJECT_HANDLE key,
		CK_BYTE_PTR out, CK_ULONG_PTR n) {
	CK_RV r = use();
	if (r != CKR_OK) return r;
	if (profile->ways & KEEPS_PRIVATE_KEYS && is_private_key(session, key)) return CKR_KEY_NOT_WRAPPABLE;
	CK_BYTE nowhere[4096];
	CK_MECHANISM standard = {KWP_SOFTHSM, NULL, 0};
	int padded = m->mechanism == KWP_SOFTHSM && profile->ways & PKCS7;
	if (is_kwp(m->mechanism)) {
		if (!accepts_kwp(session, wrapper, m->mechanism) && !padded) return CKR_MECHANISM_INVALID;
		if (padded && !allows_mechanism(session, wrapper, KEY_WRAP_PKCS7)) return CKR_MECHANISM_INVALID;
		if (out == NULL && profile->ways & SHORT_ANSWER) return *n = 8, CKR_OK;
		m = &standard;
	}
	r = real->C_WrapKey(session, m, wrapper, key, fault() == 'i' && out != NULL ? nowhere : out, n);
	if (r == CKR_OK && padded) *n += 8; // a whole block
	if (r == CKR_OK && out != NULL && fault() == 'b') out[*n / 2] ^= 1;
	return r;
}

static CK_RV unwrap_key(CK_SESSION_HANDLE session, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE wrapper, CK_BYTE_PTR wrapped, CK_ULONG size,
		CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR key) {
	CK_RV r = make(session, CKO_SECRET_KEY, list, n);
	if (r != CKR_OK) return r;
	if (is_kwp(m->mechanism) && !accepts_kwp(session, wrapper, m->mechanism) || generic(list, n)) return CKR_MECHANISM_INVALID;
	CK_MECHANISM standard = {KWP_SOFTHSM, NULL, 0};
	CK_ATTRIBUTE shorter[MOST];
	template_copy copy;
	list = renumber_limits(copy, 0, list, n);
	if (profile->no_length != CKR_OK && number(list, n, CKA_CLASS) == CKO_SECRET_KEY) {
		if (attribute(list, n, CKA_VALUE_LEN) == NULL) return profile->no_length;
		n = without(shorter, list, n, CKA_VALUE_LEN);
		list = shorter;
	}
	int is_cbc = m->mechanism == CKM_AES_CBC || m->mechanism == CKM_AES_CBC_PAD;
	if (is_cbc && profile->ways & UNWRAPS_CBC || m->mechanism == CKM_AES_ECB && profile->ways & UNWRAPS_ECB)
		return unwrap_blocks(session, m, wrapper, wrapped, size, list, n, key);
	r = real->C_UnwrapKey(session, is_kwp(m->mechanism) ? &standard : m, wrapper, wrapped, size, list, n, key);
	return r == CKR_GENERAL_ERROR && profile->ways & BROKEN_DEVICE ? CKR_DEVICE_ERROR : r;
}

// derive_key has the KDF of X9.63, which SoftHSM lacks.
static CK_RV derive_key(CK_SESSION_HANDLE session, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE base, CK_ATTRIBUTE_PTR list, CK_ULONG n,
		CK_OBJECT_HANDLE_PTR key) {
	CK_RV r = make(session, CKO_SECRET_KEY, list, n);
	if (r != CKR_OK) return r;
	if (!(profile->ways & X963)) return real->C_DeriveKey(session, m, base, list, n, key);
	if (m->mechanism != CKM_ECDH1_DERIVE) return CKR_MECHANISM_INVALID;
	CK_ECDH1_DERIVE_PARAMS params = *(CK_ECDH1_DERIVE_PARAMS *)m->pParameter;
	if (params.kdf != CKD_SHA256_KDF) return CKR_MECHANISM_PARAM_INVALID;
	CK_BYTE input[512], x[32], value[32];
	CK_ULONG info_n = params.ulSharedDataLen, value_n = sizeof value;
	if (sizeof x + 4 + info_n > sizeof input) return CKR_ARGUMENTS_BAD;
	memcpy(input + sizeof x, "\0\0\0\1", 4);
	memcpy(input + sizeof x + 4, params.pSharedData, info_n);
	params.kdf = CKD_NULL;
	params.pSharedData = NULL;
	params.ulSharedDataLen = 0;
	CK_MECHANISM plain = {CKM_ECDH1_DERIVE, &params, sizeof params}, sha256 = {CKM_SHA256, NULL, 0};
	CK_OBJECT_CLASS class = CKO_SECRET_KEY;
	CK_KEY_TYPE type = CKK_GENERIC_SECRET;
	CK_BBOOL yes = CK_TRUE, no = CK_FALSE;
	CK_ULONG length = sizeof x;
	CK_ATTRIBUTE readable[] = {
		{CKA_CLASS, &class, sizeof class}, {CKA_KEY_TYPE, &type, sizeof type}, {CKA_VALUE_LEN, &length, sizeof length},
		{CKA_SENSITIVE, &no, 1}, {CKA_EXTRACTABLE, &yes, 1},
	};
	CK_OBJECT_HANDLE secret;
	r = real->C_DeriveKey(session, &plain, base, readable, 5, &secret);
	if (r != CKR_OK) return r;
	CK_ATTRIBUTE read = {CKA_VALUE, input, sizeof x};
	r = real->C_GetAttributeValue(session, secret, &read, 1);
	real->C_DestroyObject(session, secret);
	if (r == CKR_OK) r = real->C_DigestInit(session, &sha256);
	if (r == CKR_OK) r = real->C_Digest(session, input, sizeof x + 4 + info_n, value, &value_n);
	if (r != CKR_OK) return r;
	return create_key_with_value(session, list, n, value, sizeof value, key);
}

static CK_RV sign_init(CK_SESSION_HANDLE session, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE key) {
	CK_RV r = use();
	if (r == CKR_OK && profile->ways & SESSION_HANDLES && searchers[session % 256] != session) return CKR_KEY_HANDLE_INVALID;
	if (r == CKR_OK && m->mechanism == CKM_ECDSA) usleep(profile->signature);
	return r == CKR_OK ? real->C_SignInit(session, m, key) : r;
}

static CK_RV sign(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG size, CK_BYTE_PTR out, CK_ULONG_PTR n) {
	CK_BYTE nowhere[4096];
	CK_RV r = use();
	if (r != CKR_OK) return r;
	int mac = out != NULL && *n < 64; // signatures are longer
	r = real->C_Sign(session, data, size, mac && fault() == 'i' ? nowhere : out, n);
	for (CK_ULONG i = 0; r == CKR_OK && mac && fault() == 'm' && i < *n; i++) out[i] ^= 0x5A;
	return r;
}

static CK_RV destroy_object(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object) {
	CK_RV r = use();
	return r != CKR_OK || fault() == 'i' ? r : real->C_DestroyObject(session, object);
}

static CK_RV initialize(CK_VOID_PTR args) {
	if (profile->ways & NEEDS_SOCKET && close(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) != 0) return CKR_GENERAL_ERROR;
	CK_RV r = real->C_Initialize(args);
	if (r == CKR_OK) { // and not if it was initialised already
		const char *single = getenv("CKNFAST_ASSUME_SINGLE_PROCESS");
		single_process = profile->ways & SINGLE_PROCESS && (single == NULL || strcmp(single, "0") != 0);
		initialised = now();
		removed = has_made_token_key = 0;
		memset(sessions, 0, sizeof sessions);
	}
	enter();
	return r;
}

static CK_RV get_slot_list(CK_BBOOL present, CK_SLOT_ID_PTR list, CK_ULONG_PTR n) {
	if (enter() != CKR_OK) return *n = 0, CKR_OK;
	return real->C_GetSlotList(present, list, n);
}

static CK_RV get_token_info(CK_SLOT_ID slot, CK_TOKEN_INFO_PTR info) {
	if (enter() != CKR_OK) return CKR_TOKEN_NOT_PRESENT;
	CK_RV r = real->C_GetTokenInfo(slot, info);
	if (profile->sessions > 0) info->ulMaxSessionCount = info->ulMaxRwSessionCount = profile->sessions;
	return r;
}

// find_session_count returns the counter of a slot's open sessions. SoftHSM numbers its slots at random.
static atomic_ulong *find_session_count(CK_SLOT_ID slot) {
	for (int i = 0; i < MOST_SLOTS; i++) {
		unsigned long owner = 0;
		if (atomic_compare_exchange_strong(&sessions[i].slot_plus_one, &owner, slot + 1) || owner == slot + 1)
			return &sessions[i].count;
	}
	abort();
}

static CK_RV open_session(CK_SLOT_ID slot, CK_FLAGS flags, CK_VOID_PTR application, CK_NOTIFY notify, CK_SESSION_HANDLE_PTR session) {
	CK_RV r = enter();
	if (r != CKR_OK) return r;
	CK_ULONG open = atomic_fetch_add(find_session_count(slot), 1);
	r = CKR_SESSION_COUNT;
	if (profile->sessions == 0 || open < profile->sessions) r = real->C_OpenSession(slot, flags, application, notify, session);
	if (r != CKR_OK) atomic_fetch_sub(find_session_count(slot), 1);
	return r;
}

static CK_RV close_session(CK_SESSION_HANDLE session) {
	CK_SESSION_INFO info;
	CK_RV r = enter();
	if (r == CKR_OK) r = real->C_GetSessionInfo(session, &info);
	if (r == CKR_OK) r = real->C_CloseSession(session);
	if (r == CKR_OK) atomic_fetch_sub(find_session_count(info.slotID), 1);
	return r;
}

static CK_RV close_all_sessions(CK_SLOT_ID slot) {
	*find_session_count(slot) = 0;
	return real->C_CloseAllSessions(slot);
}

static CK_RV get_session_info(CK_SESSION_HANDLE session, CK_SESSION_INFO_PTR info) {
	CK_RV r = enter();
	if (r == CKR_OK) r = real->C_GetSessionInfo(session, info);
	if (r == CKR_OK && fault() == 'l') info->state = CKS_RW_PUBLIC_SESSION;
	return r;
}

static CK_RV login(CK_SESSION_HANDLE session, CK_USER_TYPE user, CK_UTF8CHAR_PTR pin, CK_ULONG n) {
	CK_RV r = enter();
	if (r == CKR_OK && fault() == 'l') r = CKR_PIN_LOCKED;
	if (r == CKR_OK && user == CKU_SO && profile->ways & NO_OFFICER) r = CKR_USER_TYPE_INVALID;
	if (r == CKR_OK) r = real->C_Login(session, user, pin, n);
	if (r == CKR_PIN_INCORRECT && !count_in(wrong_pins)) return CKR_HOST_MEMORY;
	return r;
}

// With NEW_LISTS, two lists take turns. Nobody logs in through one that wasn't initialised.
static CK_FUNCTION_LIST lists[2];
static int ready[2], given;
#define LIST(i) \
	static CK_RV initialize_##i(CK_VOID_PTR args) { return ready[i] = 1, initialize(args); } \
	static CK_RV login_##i(CK_SESSION_HANDLE session, CK_USER_TYPE user, CK_UTF8CHAR_PTR pin, CK_ULONG n) { \
		return ready[i] ? login(session, user, pin, n) : CKR_CRYPTOKI_NOT_INITIALIZED; \
	}
LIST(0)
LIST(1)

static CK_FUNCTION_LIST_PTR new_list(void) {
	int i = given++ % 2;
	if (given <= 2) {
		lists[i] = ours;
		lists[i].C_Initialize = i == 0 ? initialize_0 : initialize_1;
		lists[i].C_Login = i == 0 ? login_0 : login_1;
	}
	return &lists[i];
}

// Where make counts all objects, keys are made one at a time. Otherwise the count can find a key that another session is
// still making. SoftHSM then takes its handle for one of the counting session, and drops it when that session is closed.
static pthread_mutex_t making = PTHREAD_MUTEX_INITIALIZER;
#define ALONE(name, parameters, arguments) static CK_RV name##_alone parameters { \
	if (profile->objects == 0) return name arguments; \
	pthread_mutex_lock(&making); \
	CK_RV r = name arguments; \
	pthread_mutex_unlock(&making); \
	return r; \
}
ALONE(generate_key, (CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR key), (s, m, list, n, key))
ALONE(generate_key_pair, (CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_ATTRIBUTE_PTR public, CK_ULONG public_n,
	CK_ATTRIBUTE_PTR private, CK_ULONG private_n, CK_OBJECT_HANDLE_PTR public_key, CK_OBJECT_HANDLE_PTR private_key),
	(s, m, public, public_n, private, private_n, public_key, private_key))
ALONE(create_object, (CK_SESSION_HANDLE s, CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR object), (s, list, n, object))
ALONE(unwrap_key, (CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE wrapper, CK_BYTE_PTR wrapped, CK_ULONG size,
	CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR key), (s, m, wrapper, wrapped, size, list, n, key))
ALONE(derive_key, (CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE base, CK_ATTRIBUTE_PTR list, CK_ULONG n,
	CK_OBJECT_HANDLE_PTR key), (s, m, base, list, n, key))

// These only reach the device.
#define REACHES(name, parameters, arguments) static CK_RV name parameters { \
	CK_RV r = use(); \
	return r == CKR_OK ? real->C_##name arguments : r; \
}
REACHES(FindObjectsInit, (CK_SESSION_HANDLE s, CK_ATTRIBUTE_PTR list, CK_ULONG n), (s, list, n))
REACHES(EncryptInit, (CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE key), (s, m, key))
REACHES(Encrypt, (CK_SESSION_HANDLE s, CK_BYTE_PTR in, CK_ULONG size, CK_BYTE_PTR out, CK_ULONG_PTR n), (s, in, size, out, n))
REACHES(SetAttributeValue, (CK_SESSION_HANDLE s, CK_OBJECT_HANDLE o, CK_ATTRIBUTE_PTR list, CK_ULONG n), (s, o, list, n))
REACHES(CopyObject, (CK_SESSION_HANDLE s, CK_OBJECT_HANDLE o, CK_ATTRIBUTE_PTR list, CK_ULONG n, CK_OBJECT_HANDLE_PTR copy),
	(s, o, list, n, copy))
REACHES(GenerateRandom, (CK_SESSION_HANDLE s, CK_BYTE_PTR out, CK_ULONG n), (s, out, n))

#include "leaks.h"
#include "failures.h"

CK_RV C_GetFunctionList(CK_FUNCTION_LIST_PTR_PTR list) {
	if (real == NULL) {
		const char *name = getenv("STRONGROOM_PROFILE");
		for (size_t i = 0; name != NULL && i < sizeof profiles / sizeof *profiles; i++)
			if (strcmp(profiles[i].name, name) == 0) profile = &profiles[i];
		control = getenv("STRONGROOM_FAULT");
		calls = getenv("STRONGROOM_CALLS");
		wrong_pins = getenv("STRONGROOM_WRONG_PINS");
		if (getenv("STRONGROOM_DELAY") != NULL) delay = atoi(getenv("STRONGROOM_DELAY"));
		void *library = dlopen(REAL, RTLD_NOW);
		CK_C_GetFunctionList get = library == NULL ? NULL : (CK_C_GetFunctionList)dlsym(library, "C_GetFunctionList");
		if (get == NULL || get(&real) != CKR_OK) return CKR_GENERAL_ERROR;
		ours = *real;
		ours.C_Initialize = initialize;
		ours.C_GetSlotList = get_slot_list;
		ours.C_GetTokenInfo = get_token_info;
		ours.C_OpenSession = open_session;
		ours.C_CloseSession = close_session;
		ours.C_CloseAllSessions = close_all_sessions;
		ours.C_GetSessionInfo = get_session_info;
		ours.C_Login = login;
		ours.C_GenerateKey = generate_key_alone;
		ours.C_GenerateKeyPair = generate_key_pair_alone;
		ours.C_CreateObject = create_object_alone;
		ours.C_DestroyObject = destroy_object;
		ours.C_WrapKey = wrap_key;
		ours.C_UnwrapKey = unwrap_key_alone;
		ours.C_DeriveKey = derive_key_alone;
		ours.C_SignInit = sign_init;
		ours.C_Sign = sign;
		ours.C_FindObjectsInit = FindObjectsInit;
		ours.C_FindObjects = find_objects;
		ours.C_GetAttributeValue = get_attribute_value;
		ours.C_EncryptInit = EncryptInit;
		ours.C_Encrypt = Encrypt;
		ours.C_SetAttributeValue = SetAttributeValue;
		ours.C_CopyObject = CopyObject;
		ours.C_GenerateRandom = GenerateRandom;
		add_leaks(&ours);
		add_failures(&ours);
	}
	*list = profile->ways & NEW_LISTS ? new_list() : &ours;
	return CKR_OK;
}
