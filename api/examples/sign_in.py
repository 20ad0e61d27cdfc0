import http.client, json, socket, sys, time, urllib.parse, uuid
from typing import Any

def post(account: str, path: str, body: dict[str, str]) -> Any:
    headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4())}  # the same for each try
    for pause in range(4):
        time.sleep(pause)
        agent = http.client.HTTPConnection("agent")
        try:
            with socket.socket(socket.AF_UNIX) as agent.sock:
                agent.sock.settimeout(20)
                agent.sock.connect(sys.argv[1])
                agent.request("POST", f"/v1/accounts/{urllib.parse.quote(account, safe='')}/{path}", json.dumps(body), headers)
                response = agent.getresponse()
                if response.status < 300 or response.status == 422 and "code" in body:  # 422: a typo
                    return json.load(response)
                if response.status < 500:
                    raise ValueError(response.read().decode())
        except (OSError, http.client.HTTPException) as error:
            print(error, file=sys.stderr)
    raise TimeoutError("No answer. Try again later.")  # never say that the code was wrong

sign_in = post(sys.argv[2], "sign-ins", {})
answer = post(sys.argv[2], "verifications", {"sign_in": sign_in["id"], "code": input("Code: ")})
if answer.get("outcome") != "accepted" or "proof" not in answer or answer.get("renamed"):
    sys.exit("Refused.")
print("Welcome.")
