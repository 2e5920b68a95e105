// Adds functions to `device` that read the open conversation from the page and press its buttons.

const all = (css, parent = document) => [...parent.querySelectorAll(css)];
const textOf = (element) => element?.textContent.trim();
const boxes = () => all("converse-chat, converse-muc");
const bodyOf = (message) => textOf(message.querySelector(".chat-msg__text"));

// Has only the properties that apply to the message.
function describe(message) {
  const properties = {
    text: bodyOf(message),
    edited: Boolean(message.querySelector(".chat-msg__edit-modal")),
    retracted: Boolean(message.querySelector(".retraction")),
    replyTo: textOf(message.querySelector(".chat-msg__reply-text")),
    pictures: all("img.chat-image", message).filter((image) => image.naturalWidth).map((image) => image.src),
    reactions: all(".chat-msg__reaction", message).map((button) => textOf(button).replace(/\s+/g, " ")),
    error: textOf(message.querySelector(".chat-msg__error")),
  };
  return Object.fromEntries(Object.entries(properties).filter(([, value]) => value === true || value?.length));
}

Object.assign(window.device, {
  shown: () => all(".chat-msg").map(describe),
  exists: (css) => all(css).length > 0,
  isDialogOpen: () => all(".modal.show").some((dialog) => dialog.getAnimations({ subtree: true }).length === 0),
  draft: () => document.querySelector(".chat-textarea").value,
  isOpen: (jid) => boxes().some((box) => box.model?.get("jid") === jid && box.querySelector(".chat-textarea")),
  countOpen: () => boxes().length,
  close: () => void boxes().forEach((box) => box.close()),

  // Clicks an element of the page, or of the message with this text. Returns false if there is none yet.
  press(css, text) {
    const parent = text ? all(".chat-msg").find((message) => bodyOf(message) === text) : document;
    const element = parent?.querySelector(css);
    element?.click();
    return Boolean(element);
  },
});
