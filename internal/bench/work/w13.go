package work

// W13 is the contended service of W12 on a majority of three servers, each across a link. Holdfast on the
// first server alone takes part for comparison.
func W13(r *Run, l Load) error {
	r.awaitGrace()
	return r.eachLink(l, r.w13)
}

func (r *Run) w13(shape Shape, l Load) error {
	fleets, done, err := r.openFleets("w13", shape)
	if err != nil {
		return err
	}
	defer done()
	if !shape.Frozen {
		r.serveInTurn("w13", fleets, shape, l)
		return nil
	}
	last := r.Servers[shape.Nodes-1]
	if err := last.Freeze(); err != nil {
		return err
	}
	r.serveInTurn("w13", fleets, shape, l)
	return last.Thaw()
}
