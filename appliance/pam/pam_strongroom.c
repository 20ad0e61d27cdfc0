// This PAM module asks a person for a code or an app password. `strongroom connect pam` does the work, in a process of its own.
// pam.md describes the options.
//
// pam_exec can't do this: after pam_unix it passes the password on, and doesn't ask again. A module in Go can't either: its
// threads don't survive the fork of sshd.
//
// _GNU_SOURCE would make sscanf need glibc 2.38, and a module that was built on Debian 13 wouldn't load on Debian 12.
#define _DEFAULT_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <security/pam_ext.h>
#include <security/pam_modules.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

// The longest text that people can type, in bytes.
#define MAX_TEXT 1024
// Under this name, the line with split leaves the code for the line with accepts=password_and_code.
#define SPLIT_CODE "strongroom-code"

struct options {
	const char *config, *program, *accepts;
	const char *split; // the number of digits; NULL without the option
	int debug, try_first_pass, use_first_pass, code_alone;
};

enum verdict { BROKEN, UNAVAILABLE, REFUSED, ACCEPTED, SPLIT, AGAIN, BUSY, UNKNOWN };
static const char *const verdict_names[] = {
	"no decision", "unavailable", "refused", "accepted", "split", "a text message is wanted", "busy", "unknown outcome",
};

// attempt is one run of the program.
struct attempt {
	const char *flag, *value; // what the program is to do
	const char *prompt;
	const char *text; // if it is NULL, the person is asked
	char *answer;     // of the person; forget frees it
	size_t password;  // after SPLIT: its length in the text
	char sign_in[65]; // after AGAIN: the id of the sign-in for which the person wants a text message
	int withheld;     // tell has passed nothing on, and has logged why
};

static const char *item(pam_handle_t *pam, int type) {
	const void *value = NULL;
	return pam_get_item(pam, type, &value) == PAM_SUCCESS && value != NULL ? value : "";
}

static void forget(pam_handle_t *pam, void *text, int status) {
	if (text != NULL) explicit_bzero(text, strlen(text));
	free(text);
}

static int read_options(pam_handle_t *pam, int argc, const char **argv, struct options *o) {
	for (int i = 0; i < argc; i++) {
		const char *a = argv[i];
		if (strncmp(a, "config=/", 8) == 0) o->config = a + 7;
		else if (strncmp(a, "program=/", 9) == 0) o->program = a + 8;
		else if (strncmp(a, "accepts=", 8) == 0) o->accepts = a + 8;
		else if (strncmp(a, "split=", 6) == 0 && a[6] >= '6' && a[6] <= '8' && a[7] == 0) o->split = a + 6;
		else if (strcmp(a, "split") == 0) o->split = "6";
		else if (strcmp(a, "debug") == 0) o->debug = 1;
		else if (strcmp(a, "try_first_pass") == 0) o->try_first_pass = 1;
		else if (strcmp(a, "use_first_pass") == 0) o->use_first_pass = 1;
		else if (strcmp(a, "code_alone") == 0) o->code_alone = 1;
		else if (strcmp(a, "no_warn") == 0 || strcmp(a, "expose_account") == 0) continue; // customary for all modules; nothing to do here
		else {
			pam_syslog(pam, LOG_ERR, "%s: the options are config=/PATH, program=/PATH, accepts=LIST, split[=6|7|8], debug, "
			                         "try_first_pass, use_first_pass and code_alone", a);
			return 0;
		}
	}
	return 1;
}

// lift_limit lets the program reserve its address space. Go reserves more than a gigabyte and uses little of it, and Dovecot
// allows 256 MB. Only a process with CAP_SYS_RESOURCE can raise the hard limit.
static void lift_limit(int resource) {
	struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};
	if (setrlimit(resource, &limit) != 0 && getrlimit(resource, &limit) == 0) {
		limit.rlim_cur = limit.rlim_max;
		setrlimit(resource, &limit);
	}
}

// run becomes the program, with the socket as its stdin, stdout and stderr. Under sudo, the caller is not trusted. So the
// program gets no environment, and root is also its real user: the caller can't send it signals.
static _Noreturn void run(const char *const arguments[], int socket) {
	char *const environment[] = {NULL};
	int high = fcntl(socket, F_DUPFD, 3);
	if (dup2(high, 0) == 0 && dup2(high, 1) == 1 && dup2(high, 2) == 2 && setuid(geteuid()) == 0 && chdir("/") == 0) {
		closefrom(3);
		lift_limit(RLIMIT_AS);
		lift_limit(RLIMIT_DATA);
		execve(arguments[0], (char *const *)arguments, environment);
	}
	_exit(127);
}

// is_sshd_dummy reports whether a text is the filler that sshd passes on for a user whom it refuses anyway.
static int is_sshd_dummy(const char *text) {
	static const char filler[] = "\b\n\r\177INCORRECT";
	for (size_t i = 0; text[i] != 0; i++) {
		if (text[i] != filler[i % (sizeof filler - 1)]) return 0;
	}
	return strlen(text) > 1;
}

// find_fault says why a text can't be judged; NULL if it can.
static const char *find_fault(const char *text) {
	if (text == NULL) return "the prompt was cancelled, or the program that signs in can't answer it";
	if (is_sshd_dummy(text)) {
		return "sshd refuses this user, whatever they type: see PermitRootLogin for root, and otherwise AllowUsers, "
		       "AllowGroups and whether the user exists";
	}
	if (strlen(text) > MAX_TEXT || strchr(text, '\n') != NULL) return "the text has a line break, or is longer than 1,024 bytes";
	return NULL;
}

// tell passes the text on, and asks for it if there is none. It is false if nothing was sent: a part of a text is never judged.
static int tell(pam_handle_t *pam, int socket, struct attempt *a) {
	if (a->text == NULL && pam_prompt(pam, PAM_PROMPT_ECHO_OFF, &a->answer, "%s", a->prompt) == PAM_SUCCESS) a->text = a->answer;

	const char *fault = find_fault(a->text);
	a->withheld = fault != NULL;
	if (a->withheld) pam_syslog(pam, LOG_NOTICE, "%s", fault);
	else send(socket, a->text, strlen(a->text), MSG_NOSIGNAL);
	shutdown(socket, SHUT_WR);
	return !a->withheld;
}

// converse reads the lines of the program until it ends. Only the first one can be the question, and only the second one
// can let somebody in: later lines are error messages, which can quote a name.
static enum verdict converse(pam_handle_t *pam, FILE *program, struct attempt *a) {
	enum verdict verdict = BROKEN;
	int told = 0;
	char line[1024];
	for (int number = 1; fgets(line, sizeof line, program) != NULL; number++) {
		if (number == 1 && strcmp(line, "code?\n") == 0) {
			told = tell(pam, fileno(program), a);
		} else if (number == 1 && strncmp(line, "code? ", 6) == 0) {
			line[strcspn(line, "\n")] = 0;
			pam_info(pam, "%s", line + 6); // also with PAM_SILENT, which sudo sets: this is a part of the question
			told = tell(pam, fileno(program), a);
		} else if (number == 2 && told && sscanf(line, "again %64[a-z0-9]", a->sign_in) == 1) {
			verdict = AGAIN;
		} else if (number == 2 && told && strcmp(line, "accepted\n") == 0) {
			verdict = ACCEPTED;
		} else if (number == 2 && told && sscanf(line, "password %zu", &a->password) == 1 && a->password < strlen(a->text)) {
			verdict = SPLIT;
		} else if (number <= 2 && strcmp(line, "refused\n") == 0) {
			verdict = REFUSED;
		} else if (number <= 2 && strcmp(line, "unavailable\n") == 0) {
			verdict = UNAVAILABLE;
		} else if (number <= 3 && verdict == UNAVAILABLE && strcmp(line, "busy\n") == 0) {
			verdict = BUSY;
		} else if (number == 3 && verdict == UNAVAILABLE && strcmp(line, "unknown\n") == 0) {
			verdict = UNKNOWN;
		} else {
			shutdown(fileno(program), SHUT_WR); // it gets no code any more, and must not wait for one
			if (number <= 10) pam_syslog(pam, LOG_NOTICE, "%s", line); // a crash prints hundreds
		}
	}
	return verdict;
}

static enum verdict judge(pam_handle_t *pam, const struct options *o, const char *user, struct attempt *a) {
	const char *const arguments[] = {
		o->program, "connect", "pam", "--client-config", o->config, "--account", user,
		"--service", item(pam, PAM_SERVICE), "--address", item(pam, PAM_RHOST), "--explain", a->flag, a->value, NULL,
	};
	const char *source = a->text == NULL ? "a prompt" : "an earlier module";
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) return UNAVAILABLE;
	pid_t child = fork();
	if (child == 0) run(arguments, pair[1]);
	close(pair[1]);
	enum verdict verdict = UNAVAILABLE;
	FILE *lines = child < 0 ? NULL : fdopen(pair[0], "r");
	if (lines == NULL) {
		close(pair[0]);
	} else {
		verdict = converse(pam, lines, a);
		fclose(lines);
	}
	while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) continue;
	if (a->withheld) verdict = REFUSED; // also if a hang-up has ended the program before it could say so
	if (o->debug) pam_syslog(pam, LOG_DEBUG, "%s %s, with the text from %s: %s", a->flag, a->value, source, verdict_names[verdict]);
	return verdict;
}

// split leaves the password for the next module, and keeps the code. It lets nobody in.
static int split(pam_handle_t *pam, const struct attempt *a) {
	const char *rest = a->text + a->password;
	char *password = strndup(a->text, a->password), *code = strdup(rest + (*rest == ','));
	int kept = password != NULL && code != NULL && pam_set_item(pam, PAM_AUTHTOK, password) == PAM_SUCCESS &&
	           pam_set_data(pam, SPLIT_CODE, code, forget) == PAM_SUCCESS;
	forget(pam, password, 0);
	if (!kept) forget(pam, code, 0);
	return kept ? PAM_IGNORE : PAM_BUF_ERR;
}

static const char *advice(enum verdict verdict) {
	switch (verdict) {
	case BUSY: return "The sign-in service is busy. Try again in a moment.";
	case UNKNOWN: return "That code could not be checked in time, and may be used up. Wait for the next code.";
	case UNAVAILABLE: return "Codes can't be checked now. Try again later.";
	default: return "Codes can't be checked on this machine. Tell its administrator.";
	}
}

// fail tells the person whether waiting can help.
static int fail(pam_handle_t *pam, int flags, const struct options *o, enum verdict verdict) {
	struct rlimit limit;
	pam_syslog(pam, LOG_ERR, "%s got no decision from the cluster", o->program);
	if (verdict == BROKEN && getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_max < (rlim_t)2 << 30) {
		pam_syslog(pam, LOG_ERR, "this service has %lu MB of address space. Without CAP_SYS_RESOURCE, that is too little for %s. "
		                         "For Dovecot, set vsz_limit = 16G in service auth-worker", (unsigned long)(limit.rlim_max >> 20), o->program);
	}
	if (!(flags & PAM_SILENT)) pam_error(pam, "%s", advice(verdict));
	return PAM_AUTHINFO_UNAVAIL;
}

static const char *prompt(const struct options *o) {
	if (o->split != NULL) return "Password and code: ";
	if (strcmp(o->accepts, "app_password") == 0) return "App password: ";
	return strstr(o->accepts, "app_password") != NULL ? "Code or app password: " : "Verification code: ";
}

// needs_password reports whether the module runs under sshd, and no method such as a key has succeeded there. sshd offers
// each method by itself unless it is told otherwise, so a code alone would get the user in.
static int needs_password(pam_handle_t *pam, const struct options *o) {
	const int is_sshd = strcmp(item(pam, PAM_SERVICE), "sshd") == 0 || strcmp(item(pam, PAM_TTY), "ssh") == 0;
	const char *methods = pam_getenv(pam, "SSH_AUTH_INFO_0");
	const int has_method = methods != NULL && *methods != 0;
	return is_sshd && !has_method && !o->code_alone && o->split == NULL;
}

int pam_sm_authenticate(pam_handle_t *pam, int flags, int argc, const char **argv) {
	struct options o = {.config = "/etc/strongroom/pam.toml", .program = "/usr/bin/strongroom", .accepts = "challenge"};
	const char *user = NULL;
	if (!read_options(pam, argc, argv, &o)) return PAM_SERVICE_ERR;
	if (pam_get_user(pam, &user, NULL) != PAM_SUCCESS || user == NULL || *user == 0) return PAM_USER_UNKNOWN;

	// With use_first_pass, the text of the earlier module is the code, so it is no password.
	const int lacks_method = needs_password(pam, &o);
	if (lacks_method && (*item(pam, PAM_AUTHTOK) == 0 || o.use_first_pass)) {
		pam_syslog(pam, LOG_NOTICE, "asking for no code, because sshd has checked neither a key nor a password yet");
		return PAM_CRED_INSUFFICIENT;
	}

	const struct attempt asking = {o.split != NULL ? "--split" : "--accepts", o.split != NULL ? o.split : o.accepts, prompt(&o)};
	struct attempt a = asking;
	const int after_split = o.split == NULL && strcmp(o.accepts, "password_and_code") == 0;
	if (after_split) {
		if (pam_get_data(pam, SPLIT_CODE, (const void **)&a.text) != PAM_SUCCESS || a.text == NULL) {
			pam_syslog(pam, LOG_ERR, "accepts=password_and_code needs two lines before it: this module with split, and one that "
			                         "checks the password. See \"Password and code in one field\" in pam.md");
			return PAM_SERVICE_ERR;
		}
	} else if ((o.try_first_pass || o.use_first_pass) && !lacks_method && *item(pam, PAM_AUTHTOK) != 0) {
		a.text = item(pam, PAM_AUTHTOK);
	}
	// The text is typed already, so it is too late to tell devices or to send a message.
	if (after_split || (a.text != NULL && strcmp(a.value, "challenge") == 0)) a.value = "code";
	enum verdict verdict = a.text != NULL ? judge(pam, &o, user, &a) : REFUSED;
	if (verdict == REFUSED && !after_split && !o.use_first_pass) {
		a = asking;
		verdict = judge(pam, &o, user, &a);
	}
	if (verdict == AGAIN) {
		struct attempt texted = {"--text-for", a.sign_in, asking.prompt};
		verdict = judge(pam, &o, user, &texted);
		forget(pam, texted.answer, 0);
	}
	int result = verdict == ACCEPTED ? PAM_SUCCESS
	             : verdict == REFUSED ? PAM_AUTH_ERR
	             : verdict == SPLIT ? split(pam, &a)
	                                : fail(pam, flags, &o, verdict);
	if (after_split) pam_set_data(pam, SPLIT_CODE, NULL, NULL);
	forget(pam, a.answer, 0);
	return result;
}

int pam_sm_setcred(pam_handle_t *pam, int flags, int argc, const char **argv) { return PAM_SUCCESS; }
