// A text area with line numbers.

import { h } from "../lib/dom.js";

export class Editor {
  #numbers = h("div", { class: "numbers", "aria-hidden": "true" });
  #area;
  #markedLine = 0;

  /** `onEdit` is called after each change by the user, and `onSubmit` on Ctrl+Enter. */
  constructor({ label, text, placeholder, onEdit, onSubmit }) {
    this.#area = h("textarea", {
      "aria-label": label,
      placeholder,
      wrap: "off", // a wrapped line would shift the numbers
      spellcheck: "false",
      autocomplete: "off",
      autocapitalize: "off",
      oninput: () => {
        this.mark(0);
        onEdit();
      },
      onscroll: () => (this.#numbers.scrollTop = this.#area.scrollTop),
      onkeydown(event) {
        if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) onSubmit();
      },
    });
    this.element = h("div", { class: "editor" }, this.#numbers, this.#area);
    this.text = text;
  }

  get text() {
    return this.#area.value;
  }

  set text(text) {
    this.#area.value = text;
    this.mark(0);
  }

  /** Highlight the number of a line, counted from 1, and scroll to it. 0 highlights none. */
  mark(line) {
    this.#markedLine = line;
    this.#drawNumbers();
    const marked = this.#numbers.querySelector("mark");
    if (marked) this.#area.scrollTop = marked.offsetTop - this.#area.clientHeight / 2;
  }

  /**
   * The numbers are two text nodes around the marked one, because an element per line would slow typing in a long text.
   */
  #drawNumbers() {
    const numbers = this.text.split("\n").map((_line, index) => `${index + 1}\n`);
    const index = this.#markedLine - 1;
    const isMarked = index in numbers;
    this.#numbers.replaceChildren(
      ...(isMarked
        ? [numbers.slice(0, index).join(""), h("mark", numbers[index]), numbers.slice(index + 1).join("")]
        : [numbers.join("")]),
    );
    this.#numbers.scrollTop = this.#area.scrollTop;
  }
}
