// What the portal's configuration says about the app. files.go writes settings.json.

/**
 * @type {{company: string, help: string, require_lock: boolean, can_sign_in: boolean, can_reset_password?: boolean,
 *   can_change_password?: boolean, push_key?: string, has_gateways?: boolean, has_logo?: boolean}}
 */
export const settings = { company: "", help: "", require_lock: false, can_sign_in: false };

export async function loadSettings() {
  Object.assign(settings, await (await fetch("/key/settings.json")).json());
}
