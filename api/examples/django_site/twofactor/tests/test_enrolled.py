"""Tests the life of a user who has a second factor."""
from unittest.mock import patch

from django.core.management import CommandError

from ..models import User
from ..strongroom import JSON, Problem, call, read_account, send_request
from .rig import (
    BACKUP_CODES_PAGE, CODE_PAGE, DAY, PASSWORD, PASSWORD_PAGE, QR_PAGE, WELCOME, WRONG,
    Browser, SiteTest, advance_clock, read_sms_code, run_strongroom, run_support,
)


class EnrolledTest(SiteTest):
    """Each test begins with Ann, who has just enrolled an app on her laptop."""

    def setUp(self) -> None:
        self.laptop = Browser().register()
        self.app = self.laptop.enrol_app()
        self.backup_codes = self.laptop.read_backup_codes()
        self.user = User.objects.get()

    def sign_in(self) -> Browser:
        return Browser().enter_password().post("/code", code=self.app.make_code()).expect(WELCOME)

    def remember_browser(self) -> Browser:
        """Returns a browser that has signed in without a code."""
        browser = Browser().enter_password().post("/code", code=self.app.make_code(), remember="on")
        return browser.post("/sign-out").expect(PASSWORD_PAGE).enter_password().expect(WELCOME)

    def test_sign_in_needs_a_fresh_code(self) -> None:
        browser, code = Browser().enter_password().expect(CODE_PAGE), self.app.make_code()
        for typo in ("12345", "1234", "hello", "7K2M", "", " "):
            browser.post("/code", code=typo).expect(WRONG)

        browser.post("/code", code=code).expect(WELCOME)
        Browser().enter_password().post("/code", code=code).expect(WRONG)

    def test_password_alone_opens_no_page(self) -> None:
        browser = Browser().enter_password().expect(CODE_PAGE)
        browser.get("/").expect(PASSWORD_PAGE)
        for change in ("/app", "/first-code", "/backup-codes", "/number", "/turn-off", "/password", "/delete"):
            browser.post(change, code=self.app.make_code()).expect(PASSWORD_PAGE)

    def test_code_alone_signs_nobody_in(self) -> None:
        Browser().post("/code", code=self.app.make_code()).expect(PASSWORD_PAGE)

    def test_cookie_from_before_the_code_is_not_signed_in(self) -> None:
        browser = Browser().enter_password()
        thief = browser.copy_cookies()
        browser.post("/code", code=self.app.make_code()).expect(WELCOME)
        thief.get("/").expect(PASSWORD_PAGE)

    def test_double_click_signs_in(self) -> None:
        browser, code = Browser().enter_password(), self.app.make_code()
        browser.double_click("/code", code=code, remember="on").expect(WELCOME)
        browser.post("/sign-out").double_click("/sign-in", username="ann", password=PASSWORD).expect(WELCOME)
        Browser().enter_password().post("/code", code=code).expect(WRONG)

    def test_second_click_is_no_free_guess(self) -> None:
        browser, code = Browser().enter_password(), self.app.make_code()
        thief = browser.copy_cookies()
        browser.post("/code", code=code).expect(WELCOME)

        thief.post("/code", code="000000").expect(PASSWORD_PAGE)
        thief.post("/code", code=code).expect(PASSWORD_PAGE)

    def test_backup_code_works_once_and_remembers_the_browser(self) -> None:
        browser = Browser().enter_password().post("/code", code=self.backup_codes[0], remember="on")
        browser.expect(WELCOME).enter_password().expect(WELCOME)
        Browser().enter_password().post("/code", code=self.backup_codes[0]).expect(WRONG)

    def test_remembered_browser_needs_no_code_until_it_is_removed(self) -> None:
        browser = self.remember_browser()
        for _ in range(3):  # each time with the next cookie
            browser.enter_password().expect(WELCOME)

        self.laptop.remove_first("browser").expect("Done")
        browser.get("/").expect(PASSWORD_PAGE).enter_password().expect(CODE_PAGE)

    def test_damaged_cookie_only_costs_a_code(self) -> None:
        browser = Browser()
        browser.client.cookies[f"remembered-{self.user.id}"] = "damaged"
        browser.enter_password().post("/code", code=self.app.make_code()).expect(WELCOME)

    def test_remembered_browser_needs_a_code_for_changes(self) -> None:
        browser = self.remember_browser()
        self.sign_in()  # another session's code doesn't count
        for change in ("/app", "/backup-codes", "/turn-off", "/delete"):
            browser.post(change).expect(CODE_PAGE)

        browser.double_click("/code", code=self.app.make_code()).post("/backup-codes").expect(BACKUP_CODES_PAGE)
        Browser().enter_password().post("/code", code=self.backup_codes[0]).expect(WRONG)

    def test_old_step_up_is_renewed(self) -> None:
        for change, result in (("/app", QR_PAGE), ("/turn-off", "is off")):
            advance_clock(11 * 60)
            self.laptop.post(change).expect(CODE_PAGE).post("/code", code=self.app.make_code())
            self.laptop.post(change).expect(result)

    def test_stolen_session_cannot_turn_two_factor_off_by_waiting(self) -> None:
        for seconds in (11 * 60, 8 * DAY):
            advance_clock(seconds)
            self.laptop.post("/turn-off").expect(CODE_PAGE).post("/delete").expect(CODE_PAGE)
            self.assertNotIn("removable_at", read_account(self.user))
        Browser().enter_password().expect(CODE_PAGE)

    def test_made_up_step_up_changes_nothing(self) -> None:
        with self.assertRaises(Problem) as refusal:
            call(self.user, "DELETE /credentials/backup-codes", headers={"Step-Up": "made-up"})
        self.assertEqual(refusal.exception.name, "step-up")

    def test_sms_signs_in_until_the_number_is_removed(self) -> None:
        self.laptop.post("/number", number="+41445550167").expect("on its way")
        self.laptop.submit("/number/", code="12345").expect(WRONG)
        self.laptop.submit("/number/", code=read_sms_code(self.server)).expect("Done")

        advance_clock(30)  # the pause between two messages
        browser = Browser().enter_password().submit("/sms/").expect("on its way")
        browser.post("/code", code=read_sms_code(self.server)).expect(WELCOME)

        self.sign_in().remove_first("phone").expect("Done")
        self.assertNotIn("/sms/", Browser().enter_password().page)

    def test_old_app_cannot_confirm_a_new_one(self) -> None:
        new_app = self.laptop.post("/app").scan_qr_code()
        self.laptop.post("/first-code", code=self.app.make_code()).expect(WRONG)
        self.laptop.double_click("/first-code", code=new_app.make_code()).expect(BACKUP_CODES_PAGE)

    def test_only_the_session_that_confirmed_an_app_gets_that_answer_again(self) -> None:
        def confirm_again(permit: str) -> JSON:
            operation = f"POST /credentials/{self.laptop.client.session['app']}/confirmations"
            return call(self.user, operation, {"code": "000000"}, {"Step-Up": permit})

        own = self.laptop.client.session["permit"]
        self.assertEqual(confirm_again(own)["permit"], own)

        advance_clock(60)  # a double click is over
        with self.assertRaisesRegex(Problem, "exists already"):
            confirm_again(self.sign_in().client.session["permit"])

        self.laptop.change_password()
        with self.assertRaisesRegex(Problem, "exists already"):
            confirm_again(own)

    def test_abandoned_qr_code_ends_with_the_next(self) -> None:
        abandoned = self.laptop.post("/app").scan_qr_code()
        self.laptop.post("/app")
        Browser().enter_password().post("/code", code=abandoned.make_code()).expect(WRONG)

    def test_new_phone_shuts_the_lost_one_out(self) -> None:
        lost = self.remember_browser()
        browser = Browser().enter_password().post("/code", code=self.backup_codes[0])
        new_app = browser.enrol_app()
        browser.remove_first("authenticator").expect("Done")

        lost.get("/").expect(PASSWORD_PAGE).enter_password().expect(CODE_PAGE)
        lost.post("/code", code=self.app.make_code()).expect(WRONG)
        Browser().enter_password().post("/code", code=new_app.make_code()).expect(WELCOME)

    def test_last_backup_code_is_enough_for_a_new_phone(self) -> None:
        for code in self.backup_codes:
            self.laptop.enter_password().post("/code", code=code).expect(WELCOME)
        self.laptop.enrol_app()

    def test_two_factor_turns_off_and_on_again(self) -> None:
        browser = self.remember_browser()
        self.laptop.post("/turn-off").expect("is off")
        browser.get("/").expect(PASSWORD_PAGE)
        Browser().enter_password().expect(WELCOME)

        self.laptop.enrol_app()
        browser.enter_password().expect(CODE_PAGE).post("/code", code=self.app.make_code()).expect(WRONG)

    def test_support_turns_two_factor_off_only_after_a_wait(self) -> None:
        self.assertIn("too_soon: ask again at", run_support("turn-off"))
        Browser().enter_password().expect(CODE_PAGE)

        advance_clock(8 * DAY)
        self.assertEqual(run_support("turn-off"), "done")
        Browser().enter_password().expect(WELCOME).enrol_app()

    def test_suspension_ends_sessions_and_sign_ins_permanently(self) -> None:
        halfway = Browser().enter_password()
        run_support("suspend")
        Browser().enter_password().expect("suspended")

        run_support("resume")
        self.laptop.get("/").expect(PASSWORD_PAGE)
        halfway.post("/code", code=self.app.make_code()).expect(PASSWORD_PAGE)
        self.sign_in()

    def test_new_password_ends_only_the_other_sessions(self) -> None:
        other, halfway = self.sign_in(), Browser().enter_password()
        self.laptop.change_password().expect(WELCOME)

        other.get("/").expect(PASSWORD_PAGE)
        halfway.post("/code", code=self.app.make_code()).expect(PASSWORD_PAGE)
        other.post("/sign-in", username="ann", password="staple")
        other.post("/code", code=self.app.make_code()).expect(WELCOME)

    def test_reset_password_needs_a_code_even_in_a_remembered_browser(self) -> None:
        browser = self.remember_browser()
        password = run_support("reset-password")

        browser.get("/").expect(PASSWORD_PAGE).post("/sign-in", username="ann", password=password).expect(CODE_PAGE)
        browser.post("/code", code=self.app.make_code()).expect(WELCOME)

    def test_signing_out_everywhere_forgets_browsers(self) -> None:
        browser = self.remember_browser()
        self.laptop.post("/sign-out-everywhere").expect(PASSWORD_PAGE)
        browser.get("/").expect(PASSWORD_PAGE).enter_password().expect(CODE_PAGE)

    def test_renamed_user_keeps_the_second_factor(self) -> None:
        self.laptop.post("/rename", username="nan")
        browser = Browser().enter_password("nan").expect(CODE_PAGE)
        browser.post("/code", code=self.app.make_code()).expect("Welcome, nan")
        Browser().register("ann").expect("is off")

    def test_deleted_user_leaves_nothing_to_the_next_of_that_name(self) -> None:
        self.laptop.post("/delete").expect(PASSWORD_PAGE)
        self.assertEqual(read_account(self.user), {})
        Browser().register().expect("is off").post("/delete").expect(PASSWORD_PAGE)
        self.assertFalse(User.objects.exists())

    def test_outage_lets_nobody_in_and_signs_nobody_out(self) -> None:
        leaving = self.sign_in()
        with self.settings(STRONGROOM_SOCKET=self.server["socket"] + ".missing"):
            browser = Browser().enter_password().expect("Try again in a moment")
            self.laptop.get("/").expect("Try again in a moment")
            leaving.post("/sign-out").expect(PASSWORD_PAGE)

        browser.get("/").expect(PASSWORD_PAGE)
        self.laptop.get("/").expect(WELCOME)

    def test_lost_answer_spends_no_code(self) -> None:
        def lose_answer(method: str, path: str, body: JSON | None, headers: dict[str, str]) -> tuple[int, JSON]:
            send_request(method, path, body, headers)
            raise ConnectionResetError()

        browser, code = Browser().enter_password(), self.app.make_code()
        with patch("twofactor.strongroom.send_request", lose_answer):
            browser.post("/code", code=code).expect("Try again in a moment")
        browser.post("/code", code=code).expect(WELCOME)

    def test_missing_account_is_refused_until_an_administrator_clears_the_mark(self) -> None:
        Browser().register("bob")
        with run_strongroom():  # this one has never heard of Ann
            self.laptop.get("/").expect(PASSWORD_PAGE)
            for _ in range(2):  # a refusal doesn't replace the mark
                Browser().enter_password().expect("missing from this cluster").post("/app").expect(PASSWORD_PAGE)
            Browser().enter_password("bob").expect("Welcome, bob")

            run_support("clear-mark")
            self.app = Browser().enter_password().enrol_app()
            self.sign_in()

    def test_support_refuses_an_unknown_name(self) -> None:
        with self.assertRaisesRegex(CommandError, "anne: .* does not exist"):
            run_support("suspend", "anne")

    def test_wrong_codes_after_the_password_warn_the_owner(self) -> None:
        attacker = Browser().enter_password()
        for digit in "12345":
            self.assertNotIn("many wrong codes", self.laptop.get("/").page)
            attacker.post("/code", code=digit * 6)
        self.laptop.get("/").expect("many wrong codes")
