// Shows a denial or the expiry while the page of a step waits for its code. Without this script, the next code shows it.
(async () => {
  const form = document.querySelector("#ended");
  if (!(form instanceof HTMLFormElement)) return;
  const question = new URLSearchParams({ csrf: form.csrf.value, awaited: form.dataset.awaited ?? "" });

  /** @returns {Promise<string>} the state of the sign-in; "open" while the portal can't be reached */
  const fetchState = async () => {
    try {
      const response = await fetch("/step/state", { method: "POST", body: question });
      return (await response.json()).state;
    } catch {
      return "open";
    }
  };

  const shortestRoundMs = 1000;
  let state = "open";
  while (["open", "allowed", "forgotten"].includes(state)) {
    const pause = new Promise((resolve) => setTimeout(resolve, shortestRoundMs));
    state = await fetchState();
    if (state === "denied" || state === "expired") form.submit();
    await pause;
  }
})();
