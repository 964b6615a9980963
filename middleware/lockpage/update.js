'use strict';
// Applies an update from the server without taking the reader's place away. Elements are matched by their ids.

// update shows the elements of html in place of those with the same ids. Unless html answers a new search, it
// leaves alone what the reader is using. It returns what it has held back: 'list', 'selection' or ''.
function update(html, isNewSearch) {
  const template = document.createElement('template');
  template.innerHTML = html;
  const next = template.content;
  const selected = isNewSearch ? [] : selectedBlocks(next);
  const used = isNewSearch ? [] : [...document.querySelectorAll(':hover, :focus-visible'), ...selected];
  const lists = [...document.querySelectorAll('tbody[id]')].filter(list => used.some(e => list.contains(e)));
  const heldLists = lists.filter(list => keepOrder(list, next, used));
  const heldBlocks = selected.filter(block => keepText(block, next));

  const restoreSelection = saveSelection();
  for (const part of [...next.children]) {
    Idiomorph.morph(document.getElementById(part.id), part, { callbacks: { beforeNodeMorphed: needsChange } });
  }
  if (selected.length > 0) restoreSelection();

  if (heldBlocks.length > 0) return 'selection';
  return heldLists.length > 0 ? 'list' : '';
}

// The script owns the label of a button.
function needsChange(shown, next) {
  return shown.nodeName !== 'BUTTON' && !shown.isEqualNode(next);
}

// selectedBlocks returns the paragraphs, rows and tables with selected text that can be held back. The headline
// is never among them, and neither is the story that a new headline replaces.
function selectedBlocks(next) {
  const selection = getSelection();
  const isDragging = selection.rangeCount > 0 && document.body.matches(':active');
  if (selection.isCollapsed && !isDragging) return [];
  const range = selection.getRangeAt(0);
  const story = document.getElementById('story');
  const isNewStory = story.dataset.subject !== next.getElementById('story').dataset.subject;
  const exempt = isNewStory ? story : document.getElementById('headline');
  const blocks = new Set();
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const text = texts.currentNode;
    const isSelected = range.intersectsNode(text) && text.data.trim() !== '';
    if (isSelected && !exempt.contains(text)) blocks.add(text.parentElement.closest('[id]'));
  }
  return [...blocks].filter(block => block && (block.matches('tr') || next.getElementById(block.id)));
}

// keepOrder leaves each row of a list in its place in the update, and reports whether that changes the update. A row
// that has left gives its place to a new one, unless it is in use. Further new rows go to the end.
function keepOrder(list, next, used) {
  const nextList = next.getElementById(list.id);
  if (!nextList) return false;
  const sorted = [...nextList.rows];
  const added = sorted.filter(row => !document.getElementById(row.id));
  const replacement = row => (used.some(e => row.contains(e)) ? undefined : added.shift());
  const kept = [...list.rows].map(row => next.getElementById(row.id) ?? replacement(row) ?? oldCopy(row));
  const rows = [...kept, ...added];
  nextList.replaceChildren(...rows);
  return rows.some((row, i) => row !== sorted[i]);
}

function oldCopy(row) {
  const copy = row.cloneNode(true);
  copy.classList.add('old');
  return copy;
}

// keepText puts a block into the update as it is shown, and reports whether that differs.
function keepText(block, next) {
  const nextBlock = next.getElementById(block.id);
  if (!nextBlock || nextBlock.isEqualNode(block)) return false;
  nextBlock.replaceWith(block.cloneNode(true));
  return true;
}

// Idiomorph never moves the node that has the focus, but it may move one with a selection, which ends that.
function saveSelection() {
  const selection = getSelection();
  const { anchorNode, anchorOffset, focusNode, focusOffset } = selection;
  const exists = (node, offset) => node.isConnected && offset <= (node.length ?? node.childNodes.length);
  return () => {
    const hasMoved = selection.anchorNode !== anchorNode || selection.focusNode !== focusNode;
    if (hasMoved && exists(anchorNode, anchorOffset) && exists(focusNode, focusOffset)) {
      selection.setBaseAndExtent(anchorNode, anchorOffset, focusNode, focusOffset);
    }
  };
}
