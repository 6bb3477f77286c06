// Returns what is wrong with the layout of a page: text that is hard to read, and what is wider than the window.
const faults = [];
const root = document.documentElement;
if (root.scrollWidth > root.clientWidth) faults.push(`the page is ${root.scrollWidth} pixels wide, the window ${root.clientWidth}`);

// A canvas converts colours of any notation.
const pixel = document.createElement('canvas').getContext('2d', { willReadFrequently: true });
const rgb = colours => {
  pixel.clearRect(0, 0, 1, 1);
  for (const colour of colours) {
    pixel.fillStyle = colour;
    pixel.fillRect(0, 0, 1, 1);
  }
  return [...pixel.getImageData(0, 0, 1, 1).data].slice(0, 3);
};
const luminance = colour => colour.map(part => part / 255)
  .map(part => part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4)
  .reduce((sum, part, at) => sum + part * [0.2126, 0.7152, 0.0722][at], 0);
const behind = element => {
  const layers = [];
  for (let at = element; at; at = at.parentElement) layers.unshift(getComputedStyle(at).backgroundColor);
  return layers;
};

const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
while (texts.nextNode()) {
  const element = texts.currentNode.parentElement, text = texts.currentNode.data.trim();
  if (!text || !element.checkVisibility() || element.closest('script, style, noscript')) continue;
  const style = getComputedStyle(element), back = behind(element);
  const [light, dark] = [rgb([...back, element instanceof SVGElement ? style.fill : style.color]), rgb(back)]
    .map(luminance).sort((a, b) => b - a);
  const contrast = (light + 0.05) / (dark + 0.05);
  if (contrast < 4.5) faults.push(`"${text.slice(0, 30)}" has a contrast of ${contrast.toFixed(1)}`);
}

// Cells of one column begin at the same place, and nothing reaches into the next one.
for (const cell of document.querySelectorAll('th, td')) {
  const width = cell.getBoundingClientRect().right;
  for (const child of cell.querySelectorAll('*')) {
    if (child.checkVisibility() && child.getBoundingClientRect().left > width) faults.push(`"${child.textContent.slice(0, 30)}" is outside its column`);
  }
}
return faults;
