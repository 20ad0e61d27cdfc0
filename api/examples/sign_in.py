"""Signs in a user whose password is right: sign_in.py SOCKET USER-ID"""
import http.client
import json
import socket
import sys
from pathlib import Path
from urllib.parse import quote

account = quote(sys.argv[2], safe="")
mark_file = Path(f"mark-{account}")  # stands for a column of your users' table


def ask(path: str, body: dict[str, str]) -> dict[str, str]:
    agent = http.client.HTTPConnection("agent")
    with socket.socket(socket.AF_UNIX) as agent.sock:
        agent.sock.settimeout(20)
        agent.sock.connect(sys.argv[1])
        agent.request("POST", f"/v1/accounts/{account}{path}", json.dumps(body), {"Content-Type": "application/json"})
        answer: dict[str, str] = json.load(agent.getresponse())

    if "mark" in answer:
        mark_file.write_text(answer["mark"])
    return answer


answer = ask("/sign-ins", {"mark": mark_file.read_text() if mark_file.exists() else ""})
if "id" in answer:
    answer = ask("/verifications", {"sign_in": answer["id"], "code": input("Code: ")})

if "permit" not in answer:
    sys.exit(f"Refused: {answer.get('outcome') or answer['title']}")
print("Welcome.")
