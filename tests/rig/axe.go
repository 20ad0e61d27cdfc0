package rig

// RunAxe is a script that runs axe-core on a page which has loaded it, and returns a promise of axe's result.
//
// It enables the rule target-size of WCAG 2.2, which is off by default. axe has no rule for forced colours, so the script
// adds one: there, each filled button and each switch needs an edge. The user then chooses the contrast.
const RunAxe = `(async () => {
	const isForced = matchMedia("(forced-colors: active)").matches;
	const result = await axe.run({
		preload: location.protocol !== "file:", // a script can't fetch files
		rules: { "target-size": { enabled: true }, "color-contrast": { enabled: !isForced } },
	});

	const hasNoEdge = (control) => {
		const style = getComputedStyle(control);
		return control.checkVisibility() && style.borderTopWidth === "0px" && style.boxShadow === "none";
	};
	const shapes = isForced ? [...document.querySelectorAll(".main, .button, .actions > button, [role=switch]")] : [];
	const nodes = shapes.filter(hasNoEdge).map((control) => ({ html: control.outerHTML }));
	if (nodes.length > 0) result.violations.push({ id: "forced-colours", nodes });
	return result;
})()`
