"""Tests users who have no second factor yet."""
from .rig import (
    BACKUP_CODES_PAGE, CODE_PAGE, DAY, PASSWORD_PAGE, QR_PAGE, WELCOME, WRONG,
    Browser, SiteTest, advance_clock, run_strongroom, run_support,
)


class OptionalFactorTest(SiteTest):
    """Each test begins with Ann, who has just registered on her laptop."""

    def setUp(self) -> None:
        self.laptop = Browser().register().expect(WELCOME)

    def test_enrolment_counts_from_the_first_right_code(self) -> None:
        app = self.laptop.post("/app").scan_qr_code()
        for typo in ("1234", "12345", ""):
            self.laptop.post("/first-code", code=typo).expect(WRONG)
        other = Browser().enter_password().expect("is off")

        self.laptop.post("/first-code", code=app.make_code()).get("/").expect("is on")
        other.get("/").expect(PASSWORD_PAGE).enter_password().expect(CODE_PAGE)

    def test_double_click_on_the_first_code_shows_backup_codes_that_work(self) -> None:
        app = self.laptop.post("/app").scan_qr_code()
        codes = self.laptop.double_click("/first-code", code=app.make_code()).read_backup_codes()

        self.laptop.get("/").expect("is on")
        Browser().enter_password().post("/code", code=codes[0]).expect(WELCOME)

    def test_old_session_needs_the_password_for_a_first_factor(self) -> None:
        thief = self.laptop.copy_cookies()
        advance_clock(DAY)
        thief.get("/").expect(WELCOME).post("/app").expect(PASSWORD_PAGE)
        thief.post("/number", number="+41445550167").expect(PASSWORD_PAGE)

        self.laptop.enter_password().enrol_app()

    def test_ended_session_cannot_confirm_its_qr_code(self) -> None:
        thief = Browser().enter_password()
        app = thief.post("/app").scan_qr_code()
        self.laptop.post("/sign-out-everywhere")
        thief.post("/first-code", code=app.make_code()).expect(PASSWORD_PAGE)

    def test_turning_off_brings_no_session_back(self) -> None:
        idle = Browser().enter_password()
        self.laptop.enrol_app()
        self.laptop.post("/turn-off").expect("is off")
        idle.get("/").expect(PASSWORD_PAGE)

    def test_new_password_keeps_the_user_signed_in(self) -> None:
        other = Browser().enter_password()
        self.laptop.change_password().expect(WELCOME)
        other.get("/").expect(PASSWORD_PAGE)

    def test_suspension_needs_no_account(self) -> None:
        self.assertEqual(run_support("suspend"), "done")
        self.laptop.get("/").expect(PASSWORD_PAGE).enter_password().expect("suspended")

        run_support("resume")
        self.laptop.enter_password().expect(WELCOME)

    def test_suspension_holds_at_a_cluster_that_does_not_know_it(self) -> None:
        run_support("suspend")
        with run_strongroom():
            Browser().enter_password().expect("missing from this cluster")
            run_support("resume")
            Browser().enter_password().expect(WELCOME)


class RequiredFactorTest(SiteTest):
    """Each test begins with Ann, who has just registered in a tenant that requires a second factor."""

    flags = ["--policy", "managed=true", "--policy", "second_factor=required"]

    def setUp(self) -> None:
        self.laptop = Browser().register().expect(QR_PAGE)
        self.app = self.laptop.scan_qr_code()

    def test_only_the_first_code_signs_in(self) -> None:
        for typo in ("12345", "000000"):
            self.laptop.post("/first-code", code=typo).expect(WRONG)
        self.laptop.get("/").expect(PASSWORD_PAGE)

        self.laptop.double_click("/first-code", code=self.app.make_code()).expect(BACKUP_CODES_PAGE)
        self.laptop.get("/").expect("is on")
        Browser().enter_password().expect(CODE_PAGE)

    def test_user_who_left_the_qr_code_gets_another(self) -> None:
        browser = Browser().enter_password().expect(QR_PAGE)
        browser.post("/first-code", code=browser.scan_qr_code().make_code()).expect(BACKUP_CODES_PAGE)

    def test_new_password_ends_an_enrolment_that_began_with_the_old_one(self) -> None:
        run_support("reset-password")
        self.laptop.post("/first-code", code=self.app.make_code())
        self.laptop.get("/").expect(PASSWORD_PAGE)

    def test_owner_cannot_turn_two_factor_off(self) -> None:
        self.laptop.post("/first-code", code=self.app.make_code())
        self.laptop.post("/turn-off").expect("policy").get("/").expect("is on")
