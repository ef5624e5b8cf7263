package narrow

// Products are Montgomery's, column by column: column k sums all xᵢ·yⱼ and mᵢ·pⱼ with i+j = k. These 28
// terms fit into 64 bits, so no step needs a carry bit. The columns are written out, because Go's
// WebAssembly takes 1.5 to 2 times as long for loops.

// cancel returns the m for which column + m·p0 has a limb of 0, and the carry of that sum.
func cancel(column int64) (m, carry int64) {
	m = column * negatedInverse & limbMask
	return m, (column + m*p0) >> limbBits
}

// mul sets z to x·y. If |x·y| is below 2500·p², z is between -p and 2p.
func (z *element) mul(x, y *element) *element {
	x0, x1, x2, x3, x4, x5, x6 := int64(x[0]), int64(x[1]), int64(x[2]), int64(x[3]), int64(x[4]), int64(x[5]), int64(x[6])
	x7, x8, x9, x10, x11, x12, x13 := int64(x[7]), int64(x[8]), int64(x[9]), int64(x[10]), int64(x[11]), int64(x[12]), int64(x[13])
	y0, y1, y2, y3, y4, y5, y6 := int64(y[0]), int64(y[1]), int64(y[2]), int64(y[3]), int64(y[4]), int64(y[5]), int64(y[6])
	y7, y8, y9, y10, y11, y12, y13 := int64(y[7]), int64(y[8]), int64(y[9]), int64(y[10]), int64(y[11]), int64(y[12]), int64(y[13])
	m0, c := cancel(x0 * y0)
	m1, c := cancel(c + x0*y1 + x1*y0 + m0*p1)
	m2, c := cancel(c + x0*y2 + x1*y1 + x2*y0 + m0*p2 + m1*p1)
	m3, c := cancel(c + x0*y3 + x1*y2 + x2*y1 + x3*y0 + m0*p3 + m1*p2 + m2*p1)
	m4, c := cancel(c + x0*y4 + x1*y3 + x2*y2 + x3*y1 + x4*y0 + m0*p4 + m1*p3 + m2*p2 + m3*p1)
	m5, c := cancel(c + x0*y5 + x1*y4 + x2*y3 + x3*y2 + x4*y1 + x5*y0 + m0*p5 + m1*p4 + m2*p3 + m3*p2 + m4*p1)
	m6, c := cancel(c + x0*y6 + x1*y5 + x2*y4 + x3*y3 + x4*y2 + x5*y1 + x6*y0 + m0*p6 + m1*p5 + m2*p4 + m3*p3 + m4*p2 + m5*p1)
	m7, c := cancel(c + x0*y7 + x1*y6 + x2*y5 + x3*y4 + x4*y3 + x5*y2 + x6*y1 + x7*y0 +
		m0*p7 + m1*p6 + m2*p5 + m3*p4 + m4*p3 + m5*p2 + m6*p1)
	m8, c := cancel(c + x0*y8 + x1*y7 + x2*y6 + x3*y5 + x4*y4 + x5*y3 + x6*y2 + x7*y1 + x8*y0 +
		m0*p8 + m1*p7 + m2*p6 + m3*p5 + m4*p4 + m5*p3 + m6*p2 + m7*p1)
	m9, c := cancel(c + x0*y9 + x1*y8 + x2*y7 + x3*y6 + x4*y5 + x5*y4 + x6*y3 + x7*y2 + x8*y1 + x9*y0 +
		m0*p9 + m1*p8 + m2*p7 + m3*p6 + m4*p5 + m5*p4 + m6*p3 + m7*p2 + m8*p1)
	m10, c := cancel(c + x0*y10 + x1*y9 + x2*y8 + x3*y7 + x4*y6 + x5*y5 + x6*y4 + x7*y3 + x8*y2 + x9*y1 + x10*y0 +
		m0*p10 + m1*p9 + m2*p8 + m3*p7 + m4*p6 + m5*p5 + m6*p4 + m7*p3 + m8*p2 + m9*p1)
	m11, c := cancel(c + x0*y11 + x1*y10 + x2*y9 + x3*y8 + x4*y7 + x5*y6 + x6*y5 + x7*y4 + x8*y3 + x9*y2 + x10*y1 + x11*y0 +
		m0*p11 + m1*p10 + m2*p9 + m3*p8 + m4*p7 + m5*p6 + m6*p5 + m7*p4 + m8*p3 + m9*p2 + m10*p1)
	m12, c := cancel(c + x0*y12 + x1*y11 + x2*y10 + x3*y9 + x4*y8 + x5*y7 + x6*y6 + x7*y5 + x8*y4 + x9*y3 + x10*y2 + x11*y1 + x12*y0 +
		m0*p12 + m1*p11 + m2*p10 + m3*p9 + m4*p8 + m5*p7 + m6*p6 + m7*p5 + m8*p4 + m9*p3 + m10*p2 + m11*p1)
	m13, c := cancel(c + x0*y13 + x1*y12 + x2*y11 + x3*y10 + x4*y9 + x5*y8 + x6*y7 + x7*y6 + x8*y5 + x9*y4 + x10*y3 + x11*y2 + x12*y1 + x13*y0 +
		m0*p13 + m1*p12 + m2*p11 + m3*p10 + m4*p9 + m5*p8 + m6*p7 + m7*p6 + m8*p5 + m9*p4 + m10*p3 + m11*p2 + m12*p1)
	z[0], c = split(c + x1*y13 + x2*y12 + x3*y11 + x4*y10 + x5*y9 + x6*y8 + x7*y7 + x8*y6 + x9*y5 + x10*y4 + x11*y3 + x12*y2 + x13*y1 +
		m1*p13 + m2*p12 + m3*p11 + m4*p10 + m5*p9 + m6*p8 + m7*p7 + m8*p6 + m9*p5 + m10*p4 + m11*p3 + m12*p2 + m13*p1)
	z[1], c = split(c + x2*y13 + x3*y12 + x4*y11 + x5*y10 + x6*y9 + x7*y8 + x8*y7 + x9*y6 + x10*y5 + x11*y4 + x12*y3 + x13*y2 +
		m2*p13 + m3*p12 + m4*p11 + m5*p10 + m6*p9 + m7*p8 + m8*p7 + m9*p6 + m10*p5 + m11*p4 + m12*p3 + m13*p2)
	z[2], c = split(c + x3*y13 + x4*y12 + x5*y11 + x6*y10 + x7*y9 + x8*y8 + x9*y7 + x10*y6 + x11*y5 + x12*y4 + x13*y3 +
		m3*p13 + m4*p12 + m5*p11 + m6*p10 + m7*p9 + m8*p8 + m9*p7 + m10*p6 + m11*p5 + m12*p4 + m13*p3)
	z[3], c = split(c + x4*y13 + x5*y12 + x6*y11 + x7*y10 + x8*y9 + x9*y8 + x10*y7 + x11*y6 + x12*y5 + x13*y4 +
		m4*p13 + m5*p12 + m6*p11 + m7*p10 + m8*p9 + m9*p8 + m10*p7 + m11*p6 + m12*p5 + m13*p4)
	z[4], c = split(c + x5*y13 + x6*y12 + x7*y11 + x8*y10 + x9*y9 + x10*y8 + x11*y7 + x12*y6 + x13*y5 +
		m5*p13 + m6*p12 + m7*p11 + m8*p10 + m9*p9 + m10*p8 + m11*p7 + m12*p6 + m13*p5)
	z[5], c = split(c + x6*y13 + x7*y12 + x8*y11 + x9*y10 + x10*y9 + x11*y8 + x12*y7 + x13*y6 +
		m6*p13 + m7*p12 + m8*p11 + m9*p10 + m10*p9 + m11*p8 + m12*p7 + m13*p6)
	z[6], c = split(c + x7*y13 + x8*y12 + x9*y11 + x10*y10 + x11*y9 + x12*y8 + x13*y7 + m7*p13 + m8*p12 + m9*p11 + m10*p10 + m11*p9 + m12*p8 + m13*p7)
	z[7], c = split(c + x8*y13 + x9*y12 + x10*y11 + x11*y10 + x12*y9 + x13*y8 + m8*p13 + m9*p12 + m10*p11 + m11*p10 + m12*p9 + m13*p8)
	z[8], c = split(c + x9*y13 + x10*y12 + x11*y11 + x12*y10 + x13*y9 + m9*p13 + m10*p12 + m11*p11 + m12*p10 + m13*p9)
	z[9], c = split(c + x10*y13 + x11*y12 + x12*y11 + x13*y10 + m10*p13 + m11*p12 + m12*p11 + m13*p10)
	z[10], c = split(c + x11*y13 + x12*y12 + x13*y11 + m11*p13 + m12*p12 + m13*p11)
	z[11], c = split(c + x12*y13 + x13*y12 + m12*p13 + m13*p12)
	z[12], c = split(c + x13*y13 + m13*p13)
	z[13] = int32(c)
	return z
}

// square is mul(x, x).
func (z *element) square(x *element) *element {
	x0, x1, x2, x3, x4, x5, x6 := int64(x[0]), int64(x[1]), int64(x[2]), int64(x[3]), int64(x[4]), int64(x[5]), int64(x[6])
	x7, x8, x9, x10, x11, x12, x13 := int64(x[7]), int64(x[8]), int64(x[9]), int64(x[10]), int64(x[11]), int64(x[12]), int64(x[13])
	m0, c := cancel(x0 * x0)
	m1, c := cancel(c + 2*(x0*x1) + m0*p1)
	m2, c := cancel(c + 2*(x0*x2) + x1*x1 + m0*p2 + m1*p1)
	m3, c := cancel(c + 2*(x0*x3+x1*x2) + m0*p3 + m1*p2 + m2*p1)
	m4, c := cancel(c + 2*(x0*x4+x1*x3) + x2*x2 + m0*p4 + m1*p3 + m2*p2 + m3*p1)
	m5, c := cancel(c + 2*(x0*x5+x1*x4+x2*x3) + m0*p5 + m1*p4 + m2*p3 + m3*p2 + m4*p1)
	m6, c := cancel(c + 2*(x0*x6+x1*x5+x2*x4) + x3*x3 + m0*p6 + m1*p5 + m2*p4 + m3*p3 + m4*p2 + m5*p1)
	m7, c := cancel(c + 2*(x0*x7+x1*x6+x2*x5+x3*x4) +
		m0*p7 + m1*p6 + m2*p5 + m3*p4 + m4*p3 + m5*p2 + m6*p1)
	m8, c := cancel(c + 2*(x0*x8+x1*x7+x2*x6+x3*x5) + x4*x4 +
		m0*p8 + m1*p7 + m2*p6 + m3*p5 + m4*p4 + m5*p3 + m6*p2 + m7*p1)
	m9, c := cancel(c + 2*(x0*x9+x1*x8+x2*x7+x3*x6+x4*x5) +
		m0*p9 + m1*p8 + m2*p7 + m3*p6 + m4*p5 + m5*p4 + m6*p3 + m7*p2 + m8*p1)
	m10, c := cancel(c + 2*(x0*x10+x1*x9+x2*x8+x3*x7+x4*x6) + x5*x5 +
		m0*p10 + m1*p9 + m2*p8 + m3*p7 + m4*p6 + m5*p5 + m6*p4 + m7*p3 + m8*p2 + m9*p1)
	m11, c := cancel(c + 2*(x0*x11+x1*x10+x2*x9+x3*x8+x4*x7+x5*x6) +
		m0*p11 + m1*p10 + m2*p9 + m3*p8 + m4*p7 + m5*p6 + m6*p5 + m7*p4 + m8*p3 + m9*p2 + m10*p1)
	m12, c := cancel(c + 2*(x0*x12+x1*x11+x2*x10+x3*x9+x4*x8+x5*x7) + x6*x6 +
		m0*p12 + m1*p11 + m2*p10 + m3*p9 + m4*p8 + m5*p7 + m6*p6 + m7*p5 + m8*p4 + m9*p3 + m10*p2 + m11*p1)
	m13, c := cancel(c + 2*(x0*x13+x1*x12+x2*x11+x3*x10+x4*x9+x5*x8+x6*x7) +
		m0*p13 + m1*p12 + m2*p11 + m3*p10 + m4*p9 + m5*p8 + m6*p7 + m7*p6 + m8*p5 + m9*p4 + m10*p3 + m11*p2 + m12*p1)
	z[0], c = split(c + 2*(x1*x13+x2*x12+x3*x11+x4*x10+x5*x9+x6*x8) + x7*x7 +
		m1*p13 + m2*p12 + m3*p11 + m4*p10 + m5*p9 + m6*p8 + m7*p7 + m8*p6 + m9*p5 + m10*p4 + m11*p3 + m12*p2 + m13*p1)
	z[1], c = split(c + 2*(x2*x13+x3*x12+x4*x11+x5*x10+x6*x9+x7*x8) +
		m2*p13 + m3*p12 + m4*p11 + m5*p10 + m6*p9 + m7*p8 + m8*p7 + m9*p6 + m10*p5 + m11*p4 + m12*p3 + m13*p2)
	z[2], c = split(c + 2*(x3*x13+x4*x12+x5*x11+x6*x10+x7*x9) + x8*x8 +
		m3*p13 + m4*p12 + m5*p11 + m6*p10 + m7*p9 + m8*p8 + m9*p7 + m10*p6 + m11*p5 + m12*p4 + m13*p3)
	z[3], c = split(c + 2*(x4*x13+x5*x12+x6*x11+x7*x10+x8*x9) +
		m4*p13 + m5*p12 + m6*p11 + m7*p10 + m8*p9 + m9*p8 + m10*p7 + m11*p6 + m12*p5 + m13*p4)
	z[4], c = split(c + 2*(x5*x13+x6*x12+x7*x11+x8*x10) + x9*x9 +
		m5*p13 + m6*p12 + m7*p11 + m8*p10 + m9*p9 + m10*p8 + m11*p7 + m12*p6 + m13*p5)
	z[5], c = split(c + 2*(x6*x13+x7*x12+x8*x11+x9*x10) +
		m6*p13 + m7*p12 + m8*p11 + m9*p10 + m10*p9 + m11*p8 + m12*p7 + m13*p6)
	z[6], c = split(c + 2*(x7*x13+x8*x12+x9*x11) + x10*x10 + m7*p13 + m8*p12 + m9*p11 + m10*p10 + m11*p9 + m12*p8 + m13*p7)
	z[7], c = split(c + 2*(x8*x13+x9*x12+x10*x11) + m8*p13 + m9*p12 + m10*p11 + m11*p10 + m12*p9 + m13*p8)
	z[8], c = split(c + 2*(x9*x13+x10*x12) + x11*x11 + m9*p13 + m10*p12 + m11*p11 + m12*p10 + m13*p9)
	z[9], c = split(c + 2*(x10*x13+x11*x12) + m10*p13 + m11*p12 + m12*p11 + m13*p10)
	z[10], c = split(c + 2*(x11*x13) + x12*x12 + m11*p13 + m12*p12 + m13*p11)
	z[11], c = split(c + 2*(x12*x13) + m12*p13 + m13*p12)
	z[12], c = split(c + x13*x13 + m13*p13)
	z[13] = int32(c)
	return z
}
