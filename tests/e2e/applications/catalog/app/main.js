const main = document.querySelector("main");
main.textContent = `Products ${import.meta.env.VITE_VERSION}`;

addEventListener("hashchange", async () => {
  try {
    const { render } = await import("./cart.js");
    render(main);
  } catch {
    main.textContent = "Cart unavailable";
  }
});
