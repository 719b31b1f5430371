/** Finds the metrics and labels in a PromQL expression, with Prometheus' own grammar. */
import { parser } from "@prometheus-io/lezer-promql";

/** A selector, such as `name{label="value"}`. */
export interface Selector {
  readonly name: string;
  readonly matchers: readonly Matcher[];
}

export interface Matcher {
  readonly label: string;
  /** `=`, `!=`, `=~` or `!~`. */
  readonly operator: string;
  readonly value: string;
}

export interface Expression {
  readonly selectors: readonly Selector[];
  /** The labels in `by (...)`, `on (...)` and similar clauses. */
  readonly groupings: readonly string[];
  /** The labels that `label_replace` creates. */
  readonly addedLabels: readonly string[];
}

/** Throws if Prometheus would refuse the expression. Replaces the interval variables of Grafana. */
export function parsePromql(text: string): Expression {
  const source = text.replaceAll("$__rate_interval", "1m").replaceAll("$__range", "1h");
  const selectors: { name: string; matchers: Matcher[] }[] = [];
  const groupings: string[] = [];
  const addedLabels: string[] = [];
  const cut = (node: { readonly from: number; readonly to: number }) => source.slice(node.from, node.to);
  parser.parse(source).iterate({
    enter: ({ node }) => {
      if (node.type.isError) throw new Error(`invalid PromQL at offset ${node.from}: ${source}`);
      if (node.name === "VectorSelector") {
        const name = node.getChild("Identifier");
        if (name === null) throw new Error(`expected a metric name in each selector: ${source}`);
        const matchers = node.getChild("LabelMatchers")?.getChildren("UnquotedLabelMatcher") ?? [];
        selectors.push({
          name: cut(name),
          matchers: matchers.map((matcher) => ({
            label: cut(matcher.getChild("LabelName")!),
            operator: cut(matcher.getChild("MatchOp")!),
            value: cut(matcher.getChild("StringLiteral")!).slice(1, -1),
          })),
        });
      } else if (node.name === "GroupingLabels") groupings.push(...node.getChildren("LabelName").map(cut));
      else if (node.name === "FunctionCall" && cut(node).startsWith("label_replace")) {
        addedLabels.push(cut(node.getChild("FunctionCallBody")!.getChild("StringLiteral")!).slice(1, -1));
      }
    },
  });
  return { selectors, groupings, addedLabels };
}
