// Keeps the panel that the address names in view while the panels above it load and grow, until the user does anything.

export function followAnchor() {
  let isFollowing = true;
  const panel = () => document.getElementById(location.hash.slice(1));
  // The browser would restore an offset, at which another panel may stand by now.
  history.scrollRestoration = 'manual';
  new ResizeObserver(() => isFollowing && panel()?.scrollIntoView({ behavior: 'instant' })).observe(document.body);
  addEventListener('hashchange', () => {
    isFollowing = true;
    (panel() ?? document.body).scrollIntoView();
  });
  for (const input of ['keydown', 'pointerdown', 'wheel', 'click']) {
    addEventListener(input, () => (isFollowing = false), { capture: true, passive: true });
  }
}
