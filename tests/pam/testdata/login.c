// login asks libpam to authenticate an account, and prints the result: login FOLDER SERVICE ACCOUNT
// It reads the service's file from the folder instead of /etc/pam.d, and each answer from a line of stdin.
#include <security/pam_appl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int converse(int count, const struct pam_message **messages, struct pam_response **responses, void *unused) {
	if ((*responses = calloc(count, sizeof **responses)) == NULL) return PAM_BUF_ERR;
	for (int i = 0; i < count; i++) {
		char line[256];
		puts(messages[i]->msg);
		if (messages[i]->msg_style == PAM_PROMPT_ECHO_OFF && fgets(line, sizeof line, stdin) != NULL) {
			(*responses)[i].resp = strndup(line, strcspn(line, "\n"));
		}
	}
	return PAM_SUCCESS;
}

int main(int argc, char **argv) {
	if (argc != 4) {
		fputs("usage: login FOLDER SERVICE ACCOUNT\n", stderr);
		return 2;
	}
	const struct pam_conv conversation = {converse, NULL};
	pam_handle_t *pam = NULL;
	int result = pam_start_confdir(argv[2], argv[3], &conversation, argv[1], &pam);
	if (result == PAM_SUCCESS) result = pam_authenticate(pam, 0);
	puts(pam_strerror(pam, result));
	pam_end(pam, result);
	return 0;
}
