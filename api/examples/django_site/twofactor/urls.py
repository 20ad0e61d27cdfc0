from django.urls import path

from . import factors, signin, users

urlpatterns = [
    path("sign-in", signin.check_password),
    path("code", signin.check_code),
    path("sms/<slug:phone>", signin.send_sms),
    path("sign-out", signin.sign_out),

    path("", factors.list_factors),
    path("app", factors.add_app),
    path("first-code", factors.confirm_app),
    path("backup-codes", factors.issue_backup_codes),
    path("number", factors.add_number),
    path("number/<slug:credential>", factors.confirm_number),
    path("remove/<slug:credential>", factors.remove_credential),
    path("turn-off", factors.turn_off_two_factor),

    path("register", users.register_user),
    path("rename", users.rename_user),
    path("password", users.change_password),
    path("sign-out-everywhere", users.sign_out_everywhere),
    path("delete", users.delete_user),
]
