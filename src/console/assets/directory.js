// Applies presets, and tests and saves the directory settings without leaving the page, so that typed
// values stay in their fields. The form also works without this script.
"use strict";

{
  const form = document.getElementById("directory-form");
  const result = document.getElementById("result");

  const notice = (text) => {
    const element = document.createElement("p");
    element.className = "notice";
    element.textContent = text;
    return element;
  };

  // Errors and failed steps quote the labels of the fields to correct.
  const markFaultyFields = () => {
    const faults = document.querySelectorAll("#said .failed, #result .failed, #result [data-failed]");
    const text = Array.from(faults, (fault) => fault.textContent).join(" ");
    const loginFailed = result.querySelector("[data-failed][data-step=login]");
    const isFaulty = (field) =>
      ["username", "password"].includes(field.id) ? loginFailed : text.includes(`“${field.labels?.[0]?.textContent.trim()}”`);
    for (const field of form.elements) {
      if (isFaulty(field)) field.setAttribute("aria-invalid", "true");
      else field.removeAttribute("aria-invalid");
    }
    // The advanced settings open only if no other field is at fault.
    form.querySelector("[aria-invalid]")?.closest("details")?.setAttribute("open", "");
  };
  markFaultyFields();

  // A refused save returns a new form, with a new version and the values of a conflicting change.
  const adoptForm = (received) => {
    const passwords = form.querySelectorAll("input[type=password]");
    form.replaceChildren(...received.childNodes);
    for (const { id, value } of passwords) document.getElementById(id).value = value;
    document.getElementById("retype-hint")?.remove();
  };

  // Returns the elements that report the outcome.
  const submit = async (fields) => {
    const isTest = fields.get("step") === "test";
    const failure = isTest ? "The test did not run" : "Saving was not confirmed";
    try {
      const options = { method: "POST", body: fields, redirect: isTest ? "follow" : "manual" };
      const response = await fetch(form.getAttribute("action"), options);
      if (response.type === "opaqueredirect") {
        location.assign("directory");
        return [];
      }
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      const report = page.querySelectorAll("#said > *, #result > *");
      const received = page.getElementById("directory-form");
      if (!received || report.length === 0) {
        return [...report, notice(`${failure} (HTTP ${response.status}). Your login may have expired: reload the page.`)];
      }
      if (!isTest) adoptForm(received);
      return report;
    } catch {
      return [notice(`${failure}: the server cannot be reached. Try again.`)];
    }
  };

  for (const link of document.querySelectorAll("a[data-preset]")) {
    link.addEventListener("click", (event) => {
      event.preventDefault();
      for (const [key, value] of Object.entries(JSON.parse(link.dataset.preset))) {
        const field = document.getElementById(key);
        if (field.type === "checkbox") field.checked = value === "true";
        else field.value = value;
      }
      link.parentElement.after(result);
      result.replaceChildren(notice(`The user and group fields show the values for ${link.textContent}. They are not saved yet.`));
      result.focus();
    });
  }

  form.addEventListener("submit", async (event) => {
    const button = event.submitter;
    if (!button) return;
    event.preventDefault();
    const fields = new URLSearchParams(new FormData(form, button));
    button.disabled = true;
    document.getElementById("said").replaceChildren();
    // The result appears below the button, next to the fields that it is about.
    (button.closest(".step") ?? form).after(result);
    result.replaceChildren(notice(button.value === "test" ? "Testing…" : "Saving…"));
    result.focus();
    result.replaceChildren(...(await submit(fields)));
    markFaultyFields();
    button.disabled = false;
    result.scrollIntoView({ block: "nearest" });
  });
}
