export function render(main) {
  main.textContent = `Cart ${import.meta.env.VITE_VERSION}`;
}
