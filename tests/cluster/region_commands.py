"""Sends SWIM.REGION and SWIM.STATUS as a patient user does."""
from expect import check, check_error, settles, wait_until
from two_regions import LIMIT_S, ask_patiently

PROMOTE = ("PROMOTE", "FROM", "east")


def move(server, *words):
    """Repeats the command as the manual says, for example if a server was late or an earlier attempt was still running."""
    def accepted():
        reply = ask_patiently(server, "SWIM.REGION", *words)
        if isinstance(reply, Exception):
            check_error(reply, ("ERR nothing was changed", "TRYAGAIN", "UNBLOCKED", "PARTIAL"), words)
            raise reply
        return reply

    return wait_until(accepted, f"SWIM.REGION {' '.join(words)}", LIMIT_S, every_s=0.2)


def stop_replicating(replica):
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    replica.call("CLIENT", "KILL", "TYPE", "MASTER")


def check_refusal(server, words, reason):
    def is_refused():
        reply = ask_patiently(server, "SWIM.REGION", *words)
        check_error(reply, ("ERR", "TRYAGAIN"), words)
        if reason not in str(reply):
            raise reply
        return True

    wait_until(is_refused, f"{words} is refused with {reason!r}")


def wait_for_status(server, *texts):
    def check_status():
        status = str(ask_patiently(server, "SWIM.STATUS"))
        check(all(text in status for text in texts), f"the status lacks one of {texts}:\n{status}")

    settles(check_status, limit_s=LIMIT_S)
