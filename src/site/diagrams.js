// Draws the Mermaid blocks of a page. Mermaid is large, so only pages with a diagram load it.
(() => {
  const blocks = document.querySelectorAll('code.language-mermaid');
  if (blocks.length === 0) return;
  for (const block of blocks) {
    const diagram = Object.assign(document.createElement('div'), { className: 'mermaid', textContent: block.textContent });
    block.parentElement.replaceWith(diagram);
  }
  const script = document.createElement('script');
  script.src = new URL('mermaid.js', document.currentScript.src);
  script.onload = () => {
    mermaid.initialize({ startOnLoad: false, theme: 'neutral' });
    mermaid.run();
  };
  document.head.append(script);
})();
