// The questions about a stock file whose reading is doubtful. The console imports nothing until all are answered.
import {el} from './ui.js';

// ALTERNATIVE follows a question whose only option is a confirmation.
const ALTERNATIVE = 'If that is wrong, choose another column under File settings, or correct the file.';

// NO is the answer that a column is not the stock on hand. It sets no parameter, so the server keeps asking.
const NO = '';
const COUNT_NEEDS_COLUMN = 'This file can’t be imported as a count. Add a column “On hand” with all units in the warehouse.';

// asksForCountColumn reports whether a part of the reading asks if a column, such as Quantity, is the stock on hand.
export function asksForCountColumn({parameter, doubtful, options}) {
  return parameter === 'columns' && doubtful && options?.length === 1 && options[0].value.startsWith('on_hand=');
}

function questionOf(part) {
  if (!asksForCountColumn(part)) return {...part};
  return {...part, options: [{value: part.options[0].value, result: 'Yes'}, {value: NO, result: 'No'}]};
}

// isQuestion reports whether the user must answer a part of the reading. A part whose only option confirms a column is
// about text above the column's heading. A mapping does not answer it, because it may be saved from another file.
export function isQuestion(part) {
  return part.doubtful || (part.parameter === 'columns' && part.options?.length === 1);
}

// importQuestions returns the section with the questions. onAnswer receives the parameter, the chosen
// option, and the value of the earlier answer that it replaces, if any.
export function importQuestions(onAnswer) {
  // The page keeps an answered question, so that the user can change the answer.
  let answered = [];
  let unanswered = [];
  const element = el('div.questions', {hidden: true});

  function answer(question, option) {
    const previous = question.answer;
    question.answer = option.value;
    if (!answered.includes(question)) answered.push(question);
    onAnswer(question.parameter, option, previous);
  }

  function fieldset(question, index) {
    const choices = question.options.map((option) => {
      const {value, result} = option;
      const checked = value === question.answer;
      const radio = el('input', {type: 'radio', name: `question${index}`, value, checked});
      radio.addEventListener('change', () => answer(question, option));
      return el('label', {}, radio, el('span', {}, result));
    });
    if (choices.length === 1) choices.push(el('p', {}, ALTERNATIVE));
    if (question.note) choices.push(el('p', {}, question.note));
    const name = question.answer ? 'fieldset.notice' : 'fieldset.notice.warning';
    return el(name, {}, el('legend', {}, question.reason), ...choices);
  }

  function render() {
    const focusedValue = element.contains(document.activeElement) ? document.activeElement.value : null;
    element.replaceChildren(...[...answered, ...unanswered].map(fieldset));
    element.hidden = element.children.length === 0;
    [...element.querySelectorAll('input')].find((radio) => radio.value === focusedValue)?.focus();
  }

  return {
    element,

    // obstacle returns the sentence that says why the questions prevent the import, or ''.
    obstacle() {
      if (answered.some((question) => question.answer === NO)) return COUNT_NEEDS_COLUMN;
      return unanswered.length > 0 ? 'Answer the question above to continue.' : '';
    },

    // show adds the questions of a preview to those that are already answered.
    show(parts) {
      answered = answered.filter((question) => question.answer !== NO || parts.some(asksForCountColumn));
      const isAnswered = (part) => answered.some((question) => question.reason === part.reason && (!part.doubtful || question.answer === NO));
      unanswered = parts.filter((part) => isQuestion(part) && !isAnswered(part)).map(questionOf);
      render();
    },

    // forget removes the answers that set the given parameter.
    forget(parameter) {
      answered = answered.filter((question) => question.parameter !== parameter);
      render();
    },

    reset() {
      answered = [];
      unanswered = [];
      render();
    },
  };
}
