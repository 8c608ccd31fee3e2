// Drawing primitives and hit testing. The pointer can only hit what was drawn in the last frame.

/** Size `canvas` for the device pixel ratio, and return its context and dimensions in CSS pixels. */
function fitted(canvas) {
  const ratio = window.devicePixelRatio || 1;
  const { clientWidth: width, clientHeight: height } = canvas;
  if (canvas.width !== Math.round(width * ratio) || canvas.height !== Math.round(height * ratio)) {
    canvas.width = Math.round(width * ratio);
    canvas.height = Math.round(height * ratio);
  }
  const pen = canvas.getContext("2d");
  pen.setTransform(ratio, 0, 0, ratio, 0, 0);
  return { pen, width, height };
}

/** Add the outline of a mark to the path. */
function trace(pen, shape, x, y, size) {
  switch (shape) {
    case "diamond": polygon(pen, [[x, y - size], [x + size, y], [x, y + size], [x - size, y]]); break;
    case "triangle": polygon(pen, [[x, y - size], [x + size, y + size * 0.8], [x - size, y + size * 0.8]]); break;
    case "square": pen.rect(x - size * 0.8, y - size * 0.8, size * 1.6, size * 1.6); break;
    case "sign": polygon(pen, [[x - size, y - size * 0.8], [x + size, y - size * 0.8], [x, y + size]]); break;
    case "cross": polygon(pen, crossOutline(x, y, size, size * 0.4)); break;
    default: pen.moveTo(x + size * 0.85, y); pen.arc(x, y, size * 0.85, 0, Math.PI * 2);
  }
}

function polygon(pen, points) {
  points.forEach(([x, y], i) => (i ? pen.lineTo(x, y) : pen.moveTo(x, y)));
  pen.closePath();
}

/** Return the polygon of an x-shaped cross with arms of width `w`. */
function crossOutline(x, y, s, w) {
  return [
    [x - s, y - s + w], [x - s + w, y - s], [x, y - w], [x + s - w, y - s], [x + s, y - s + w], [x + w, y],
    [x + s, y + s - w], [x + s - w, y + s], [x, y + w], [x - s + w, y + s], [x - s, y + s - w], [x - w, y],
  ];
}

/** Fill or, for a ring, stroke a mark. */
function mark(pen, { shape, colour }, x, y, size) {
  pen.beginPath();
  trace(pen, shape, x, y, size);
  if (shape === "ring") {
    pen.strokeStyle = colour;
    pen.lineWidth = 1.6;
    pen.stroke();
  } else {
    pen.fillStyle = colour;
    pen.fill();
  }
}

/** Add an arrowhead at (x, y) to the path, pointing away from (fromX, fromY). */
function traceHead(pen, fromX, fromY, x, y, size) {
  const angle = Math.atan2(y - fromY, x - fromX);
  pen.moveTo(x, y);
  pen.lineTo(x - size * Math.cos(angle - 0.36), y - size * Math.sin(angle - 0.36));
  pen.lineTo(x - size * Math.cos(angle + 0.36), y - size * Math.sin(angle + 0.36));
  pen.closePath();
}

/** Reserve a box for a label. Return false if it would overlap an earlier label of this frame. */
function reserve({ drawn }, text, left, top, width, height) {
  const box = { text, left, top, right: left + width, bottom: top + height };
  const isFree = drawn.labels.every((each) => each.right <= box.left || box.right <= each.left || each.bottom <= box.top || box.bottom <= each.top);
  if (isFree) drawn.labels.push(box);
  return isFree;
}

/** Write a label in the current font with its baseline at `y`, unless it would overlap another. */
function writeLabel(frame, text, x, y) {
  const isFree = reserve(frame, text, x, y - 8.5, frame.pen.measureText(text).width, 11);
  if (isFree) frame.pen.fillText(text, x, y);
  return isFree;
}

/** Return empty hit-test lists for a frame: points, lines and boxes, each with the item that it represents. */
function newTargets() {
  return { points: [], lines: [], boxes: [] };
}

/** Return the item nearest to (x, y), or null. Marks win over lines, lines over boxes, and later over earlier. */
function pick(targets, x, y) {
  return nearest(targets.points, 7, (p) => Math.hypot(p.x - x, p.y - y))
    ?? nearest(targets.lines, 5, (l) => distanceToLine(l, x, y))
    ?? nearest(targets.boxes, 1, (b) => (x >= b.x - 1 && x <= b.x + b.w + 1 && y >= b.y - 1 && y <= b.y + b.h + 1 ? 0 : 9));
}

function nearest(targets, within, distance) {
  let best = null;
  let least = within;
  for (const target of targets) {
    const far = distance(target);
    if (far <= least) [best, least] = [target.thing, far];
  }
  return best;
}

function distanceToLine({ x0, y0, x1, y1 }, x, y) {
  const length = (x1 - x0) ** 2 + (y1 - y0) ** 2;
  const share = length ? Math.min(1, Math.max(0, ((x - x0) * (x1 - x0) + (y - y0) * (y1 - y0)) / length)) : 0;
  return Math.hypot(x - x0 - share * (x1 - x0), y - y0 - share * (y1 - y0));
}
