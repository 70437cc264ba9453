// Shortcuts. They only move; Tab reaches everything without them.

import { go } from "./route.js";
import { useLayoutEffect } from "./view.js";

function moveInTable(step) {
  // A link in a closed `details` takes no focus.
  const links = [...document.querySelectorAll("main :is(tbody th, .problem b, .project h2) a")].filter((link) => link.checkVisibility());
  links[links.indexOf(document.activeElement) + step]?.focus();
}

export function useKeys(menu) {
  useLayoutEffect(() => {
    let previous;
    function onKey(event) {
      if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
      if (event.target.matches("input, textarea, select")) {
        if (event.key === "ArrowDown" && event.target.type === "search") moveInTable(1);
        return;
      }
      const page = previous === "g" && menu.find(({ label }) => label[0].toLowerCase() === event.key);
      previous = event.key;
      if (page) go([page.name]);
      else if (event.key === "/") document.querySelector("input[type=search]")?.focus();
      else if (event.key === "j") moveInTable(1);
      else if (event.key === "k") moveInTable(-1);
      else return;
      event.preventDefault();
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [menu.length]);
}
