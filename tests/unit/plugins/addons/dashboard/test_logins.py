"""Login codes and sessions."""

from windlass.testing.clock import FakeClock
from windlass_dashboard.gateway.logins import LOGIN_SECONDS, Logins


def test_a_code_works_once_and_is_not_a_session():
    logins = Logins(FakeClock())
    code = logins.issue_code()
    assert not logins.is_session(code)
    token = logins.redeem(code)
    assert logins.is_session(token)
    assert [logins.redeem(one) for one in (code, token, "", "\udc80")] == [None] * 4


def test_a_code_expires_and_a_session_does_not():
    clock = FakeClock()
    logins = Logins(clock)
    early, late = logins.issue_code(), logins.issue_code()
    clock.move(LOGIN_SECONDS - 1)
    token = logins.redeem(early)
    clock.move(1)
    assert logins.redeem(late) is None
    assert logins.is_session(token)


def test_a_temporary_session_ends_with_its_context():
    logins = Logins(FakeClock())
    with logins.temporary_session() as token:
        assert logins.is_session(token)
    assert not logins.is_session(token)
