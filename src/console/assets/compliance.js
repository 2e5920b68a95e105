// Continues a compliance search in place until it has found another page of results, and lets the user cancel it.
"use strict";

{
  const [form, results, status] = ["search-next", "results", "search-status"].map($);
  const button = form.querySelector("button");
  const rows = results.querySelector("tbody");
  const pageSize = Number(form.dataset.pageSize);
  let summary = status.textContent;
  let running = null;

  async function fetchStep(signal) {
    const response = await fetch(form.action, { method: "POST", body: new URLSearchParams(new FormData(form)), signal });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (page.getElementById("results")) return page;
    if (response.redirected) throw new Error("Your session has ended. Log in again.");
    throw new Error(page.querySelector(".notice.failed, h1")?.textContent ?? `HTTP status ${response.status}.`);
  }

  function showStep(page) {
    rows.append(...page.querySelectorAll("#results tbody tr"));
    results.hidden = rows.children.length === 0;
    enhance(results);
    status.textContent = summary = page.getElementById("search-status").textContent;
    const next = page.getElementById("search-next");
    if (next) {
      for (const name of ["cursor", "found"]) form.elements[name].value = next.elements[name].value;
      form.querySelector("progress").value = next.querySelector("progress").value;
    } else {
      if (document.activeElement === button) status.focus({ preventScroll: true });
      form.remove();
    }
  }

  async function searchUntil(rowCount) {
    running = new AbortController();
    button.textContent = "Cancel search";
    status.textContent = summary;
    try {
      while (form.isConnected && rows.children.length < rowCount) showStep(await fetchStep(running.signal));
    } catch (error) {
      status.textContent = `${summary} ${running.signal.aborted ? "Cancelled." : `The search was interrupted. ${error.message}`}`;
    }
    running = null;
    button.textContent = "Continue search";
  }

  form.addEventListener("submit", (event) => {
    event.preventDefault();
    running ? running.abort() : searchUntil(rows.children.length + pageSize);
  });
  searchUntil(pageSize);
}
