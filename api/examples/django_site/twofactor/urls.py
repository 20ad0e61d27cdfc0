from django.urls import path

from . import factors, signin, users

urlpatterns = [
    path("sign-in", signin.check_password),
    path("code", signin.check_code),
    path("text/<slug:phone>", signin.send_text),
    path("sign-out", signin.sign_out),

    path("", factors.list_factors),
    path("app", factors.add_app),
    path("app/<slug:credential>", factors.confirm_app),
    path("backup-codes", factors.issue_backup_codes),
    path("number", factors.add_number),
    path("number/<slug:credential>", factors.confirm_number),
    path("remove/<slug:credential>", factors.remove_credential),

    path("register", users.register_user),
    path("rename", users.rename_user),
    path("password", users.change_password),
    path("turn-off", users.turn_off_two_factor),
    path("delete", users.delete_user),
]
